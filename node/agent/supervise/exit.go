package supervise

import (
	"errors"
	"time"

	"muster/isolate"
	"muster/isolate/lib/backoff"
	"muster/isolate/lib/crash"
)

// Exit is the result of waiting for a container. Its fields are valid once Done is closed.
type Exit struct {
	Done chan struct{}
	Exit isolate.Exit
	Err  error // set if the exit status cannot be determined
}

// ExitOf returns the Exit that will hold the result of a watched container. It returns nil if the container is not
// being watched.
func (s *Supervisor) ExitOf(id isolate.ID) *Exit { return s.exits[id] }

// AwaitExit calls ended on the event loop when the container exits. It has no timeout. ended receives an error if the
// exit status can no longer be determined.
func (s *Supervisor) AwaitExit(id isolate.ID, ended func(isolate.Exit, error)) {
	e := &Exit{Done: make(chan struct{})}
	s.exits[id] = e
	ctx := s.loop.Context()
	s.loop.Spawn(func() {
		retry := backoff.Backoff{Min: time.Second, Max: time.Minute}
		for {
			exit, err := s.driver.Wait(ctx, id)
			if ctx.Err() != nil {
				return
			}
			if err == nil || errors.Is(err, isolate.ErrUnknownContainer) {
				crash.At(crash.ExitObserved)
				e.Exit, e.Err = exit, err
				close(e.Done)
				s.loop.Post(func() {
					delete(s.exits, id)
					ended(exit, err)
				})
				return
			}
			s.log.Warn("failed to wait for container", "container_id", id, "err", err)
			if !backoff.Sleep(ctx, retry.Next()) {
				return
			}
		}
	})
}
