package audit

import (
	"net/http"
	"sync"
	"time"
)

const (
	sessionLength = 12 * time.Hour // a longer session is recorded again
	maxSessions   = 1024           // beyond this, all sessions are recorded again
)

type sessionPart int

const (
	noSession sessionPart = iota
	sessionStart
	sessionContinued
)

// JoinSession marks a request as part of a session of many equal requests. It is recorded if it starts the session, or
// if this node has no recent record with the same caller, target and result. A client therefore cannot avoid a record by
// omitting the start. It must be called on the handler's goroutine.
func JoinSession(r *http.Request, starts bool) {
	if o, observed := r.Context().Value(observerKey{}).(*observer); observed {
		if o.record.session = sessionContinued; starts {
			o.record.session = sessionStart
		}
	}
}

// sessions holds the time of each session's record. The zero value is ready to use.
type sessions struct {
	mu       sync.Mutex
	recorded map[Record]time.Time
}

// repeats reports whether an earlier record covers r.
func (s *sessions) repeats(r Record) bool {
	if r.session == noSession {
		return false
	}
	key := r
	key.ID, key.Time, key.session = "", time.Time{}, noSession
	s.mu.Lock()
	defer s.mu.Unlock()
	if at, found := s.recorded[key]; found && r.session == sessionContinued && r.Time.Sub(at).Abs() < sessionLength {
		return true
	}
	if s.recorded == nil || len(s.recorded) >= maxSessions {
		s.recorded = map[Record]time.Time{}
	}
	s.recorded[key] = r.Time
	return false
}
