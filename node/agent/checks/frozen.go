package checks

import (
	"maps"
	"strings"
	"sync"
	"time"
)

// FreezeTracker records which containers are frozen or were frozen recently, so that check failures during a freeze can
// be ignored. The oversubscription code updates the record, and the goroutines that run checks read it.
type FreezeTracker struct {
	mu     sync.Mutex
	frozen map[string]bool
	thawed map[string]time.Time
}

// thawRetention is how long a container is remembered after it was thawed. It is longer than any reasonable check
// takes.
const thawRetention = time.Hour

// Set records that a container has been frozen or thawed.
func (s *FreezeTracker) Set(id string, frozen bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.frozen == nil {
		s.frozen, s.thawed = map[string]bool{}, map[string]time.Time{}
	}
	maps.DeleteFunc(s.thawed, func(_ string, at time.Time) bool { return time.Since(at) > thawRetention })
	if frozen {
		s.frozen[id] = true
	} else if s.frozen[id] {
		delete(s.frozen, id)
		s.thawed[id] = time.Now()
	}
}

// FrozenSince reports whether the container or one of its parents was frozen at or after the given time.
func (s *FreezeTracker) FrozenSince(id string, then time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		if at, ok := s.thawed[id]; s.frozen[id] || ok && !at.Before(then) {
			return true
		}
		outer, _, nested := strings.CutLast(id, ".")
		if !nested {
			return false
		}
		id = outer
	}
}
