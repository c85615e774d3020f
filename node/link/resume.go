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

	// The leader logs as many events as its view has entries, within minLogSize and watchSize. If more has changed, a
	// snapshot costs little more than the changes.
	minLogSize = 128
)

// eventLog holds the leader's latest events, from which followers resume. It is guarded by Replica.mu.
type eventLog struct {
	events []*protocol.ViewEvent // the last one is at the replica's position
	limit  int
	links  int       // open view links
	until  time.Time // when logging stops if there are no links
}

// add appends events to the log of v.
func (l *eventLog) add(v *view.View, events []*protocol.ViewEvent) {
	if l.links == 0 && time.Now().After(l.until) {
		l.events = nil
		return
	}
	if len(l.events)+len(events) > cap(l.events) { // Len is too slow to call for every event
		l.limit = min(max(v.Len(), minLogSize), watchSize)
	}
	l.events = append(l.events, events...)
	if extra := len(l.events) - l.limit; extra > 0 {
		clear(l.events[:extra])
		l.events = l.events[extra:]
	}
}

// countLink records that a view link is open until closed is called.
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

// resume returns the events that the sender of hello has missed, and a watch without a snapshot that continues after
// them. The watch is nil if the sender needs a snapshot.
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

// helloExtender is a User that adds to the hello of each link.
type helloExtender interface{ extendHello(*protocol.Hello) }

// suspendedView keeps a follower's replica between two links to the same leader.
type suspendedView struct {
	mu             sync.Mutex
	v              *view.View // nil if there is none
	term, position uint64
	expiry         *time.Timer
}

// save keeps the contents of r if it is complete.
func (s *suspendedView) save(r *Replica, term uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isComplete {
		return
	}
	s.v, s.term, s.position = r.v.Clone(), term, r.position
	if s.expiry == nil {
		s.expiry = time.AfterFunc(resumeFor, s.discard)
	}
	s.expiry.Reset(resumeFor)
}

func (s *suspendedView) discard() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.v = nil
}

// restore puts the saved view into r, which must be incomplete, and asks the leader to resume from it. A leader that
// cannot resume sends a snapshot, whose first event resets r.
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
