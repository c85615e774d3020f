package client

import (
	"sync"
	"time"

	"muster/offers/mesos/scheduler"
)

// pump reads a session's events in its own goroutine, so that a caller can stop waiting for an event without closing
// the session.
type pump struct {
	session *Session
	events  chan *scheduler.Event
	failed  chan error // receives one error, after the last event has been consumed
	done    chan struct{}
	running sync.WaitGroup
}

func newPump(s *Session) *pump {
	p := &pump{session: s, events: make(chan *scheduler.Event), failed: make(chan error, 1), done: make(chan struct{})}
	p.running.Go(p.read)
	return p
}

func (p *pump) read() {
	for {
		e, err := p.session.Next()
		if err != nil {
			p.failed <- err
			return
		}
		select {
		case p.events <- e:
		case <-p.done:
			return
		}
	}
}

// skip discards the next event. It returns early if the session fails or the timeout expires.
func (p *pump) skip(timeout time.Duration) {
	select {
	case <-p.events:
	case <-p.failed:
	case <-time.After(timeout):
	}
}

// close closes the session and waits for the goroutine to exit.
func (p *pump) close() {
	close(p.done)
	_ = p.session.Close() // the stream is unusable either way
	p.running.Wait()
}
