package link

import (
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/offers/protocol"
	"muster/offers/view"
)

const (
	// resumeFor is how long a follower keeps its replica after the link has closed, and how long the leader logs events
	// after its last view link has closed.
	resumeFor = 10 * time.Minute

	// minLogSize is the minimum capacity of the leader's event log. The capacity equals the number of entries in the
	// view, clamped between minLogSize and watchSize. A follower that has missed more events gets a snapshot, which
	// then costs little more than the events.
	minLogSize = 128
)

// eventLog holds the leader's latest events, from which followers resume. It is guarded by Replica.mu.
type eventLog struct {
	events []*protocol.ViewEvent // oldest first; the last event is at the replica's position
	limit  int
	links  int       // open view links
	until  time.Time // when logging stops if there are no links
}

// add appends events to the log. The size of view v determines how many events are retained.
func (l *eventLog) add(v *view.View, events []*protocol.ViewEvent) {
	if l.links == 0 && time.Now().After(l.until) {
		l.events = nil
		return
	}
	// Recompute the limit only when the slice must grow, because v.Len is too slow to call for every event.
	if len(l.events)+len(events) > cap(l.events) {
		l.limit = min(max(v.Len(), minLogSize), watchSize)
	}
	l.events = append(l.events, events...)
	if extra := len(l.events) - l.limit; extra > 0 {
		clear(l.events[:extra])
		l.events = l.events[extra:]
	}
}

// countLink counts a view link as open until the returned function is called.
func (r *Replica) countLink() (closed func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.log.links++
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.log.links--
		r.log.until = time.Now().Add(resumeFor)
	}
}

// resume returns the events that a follower has missed since the position in its hello, and a watch for later events.
// The watch has no snapshot. The watch is nil if the follower cannot resume and needs a snapshot.
func (r *Replica) resume(hello *protocol.Hello) (missed []*protocol.ViewEvent, w *Watch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	from := hello.GetResumePublished()
	if hello.ResumePublished == nil || r.ended || !r.isComplete || hello.GetResumeMasterId() != masterID(r.v) ||
		from > r.position || r.position-from > uint64(len(r.log.events)) {
		return nil, nil
	}
	return append(missed, r.log.events[len(r.log.events)-int(r.position-from):]...), r.addWatch(nil)
}

func masterID(v *view.View) string { return v.Master().GetInfo().GetId() }

// helloExtender is a User that adds fields to the hello message of each link.
type helloExtender interface{ extendHello(*protocol.Hello) }

// suspendedView stores a follower's view after its link has closed, so that the next link to the same leader can resume
// from it.
type suspendedView struct {
	mu             sync.Mutex
	v              *view.View // nil if there is none
	term, position uint64
	expires        time.Time
	expiry         *time.Timer
}

// save stores a copy of r's view, unless the view is incomplete.
func (s *suspendedView) save(r *Replica, term uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isComplete {
		return
	}
	s.v, s.term, s.position = r.v.Clone(), term, r.position
	s.expires = time.Now().Add(resumeFor)
	if s.expiry == nil {
		s.expiry = time.AfterFunc(resumeFor, s.discardIfExpired)
	}
	s.expiry.Reset(resumeFor)
}

// discardIfExpired checks the time itself, because Reset does not stop a timer that has already fired for an earlier
// view.
func (s *suspendedView) discardIfExpired() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !time.Now().Before(s.expires) {
		s.v = nil
	}
}

func (s *suspendedView) discard() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.v = nil
}

// restore copies the saved view into r, which must be incomplete, and adds the view's position to hello so that the
// leader resumes from there. A leader that cannot resume sends a snapshot, whose first event resets r.
func (s *suspendedView) restore(r *Replica, hello *protocol.Hello) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.v == nil || s.term != hello.GetTerm() {
		return
	}
	hello.ResumeMasterId, hello.ResumePublished = proto.String(masterID(s.v)), proto.Uint64(s.position)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.v, r.snapshot = s.v.Clone(), nil
}
