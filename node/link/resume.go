package link

import (
	"sync"
	"time"

	"muster/offers/protocol"
	"muster/offers/view"
)

const (
	// resumeFor is how long a follower can resume replicating the view after a disconnect. The follower keeps its
	// replica for this long. The leader keeps logging events for this long after its last follower has disconnected.
	resumeFor = 10 * time.Minute

	// minLogSize is the minimum capacity of the leader's event log. The log holds as many events as the view has
	// entries, but at least minLogSize and at most watchSize. A follower that has missed more events gets a snapshot,
	// which is then about as cheap as replaying the events.
	minLogSize = 128
)

// eventLog holds the leader's recent view events, so that a reconnecting follower can catch up without a snapshot. It
// is guarded by Replica.mu.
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

// resume returns the events that a reconnecting follower has missed, based on the position in its handshake. It also
// returns a watch for later events, without a snapshot. The watch is nil if the missed events are no longer available,
// and the follower then needs a snapshot.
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

// helloExtender is a Handler that adds fields to the hello message of each link.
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

// discardIfExpired discards the saved view if it has expired. It checks the expiry time again, because the call may
// come from a timer that fired for an earlier view.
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

// restore copies the saved view into the replica r, which must not have a complete view yet. It adds the view's
// position to the handshake message, so that the leader sends only the missed events. If the leader cannot do so, it
// sends a snapshot that replaces r's contents.
func (s *suspendedView) restore(r *Replica, hello *protocol.Hello) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.v == nil || s.term != hello.GetTerm() {
		return
	}
	hello.ResumeMasterId, hello.ResumePublished = new(masterID(s.v)), new(s.position)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.v, r.snapshot = s.v.Clone(), nil
}
