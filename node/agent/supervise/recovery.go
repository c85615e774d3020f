package supervise

import (
	"time"

	"muster/isolate"
)

// statusRetry is the interval at which the unreadable status of a recovered container is read again.
const statusRetry = 5 * time.Second

// MarkRecovering records that a previous daemon may have left the container running. The mark is cleared when the
// container's next Start or Reattach has reported its result.
func (s *Supervisor) MarkRecovering(id isolate.ID) {
	if _, marked := s.recovering[id]; !marked {
		s.recovering[id] = nil
	}
}

// AfterRecovery calls f as soon as the agent knows whether the container is running. That is immediately, unless the
// container is being recovered.
func (s *Supervisor) AfterRecovery(id isolate.ID, f func()) {
	if waiting, marked := s.recovering[id]; marked {
		s.recovering[id] = append(waiting, f)
		return
	}
	f()
}

func (s *Supervisor) finishRecovery(id isolate.ID) {
	waiting := s.recovering[id]
	delete(s.recovering, id)
	for _, f := range waiting {
		f()
	}
}

// RetryReattach repeats a failed Reattach until it succeeds, and passes its result to done. It stops when wanted returns
// false.
func (s *Supervisor) RetryReattach(c Container, nested bool, wanted func() bool, done func(isolate.Status, bool)) {
	s.unreadable.Add(1)
	s.loop.After(statusRetry, func() {
		if !wanted() {
			s.unreadable.Add(-1)
			return
		}
		s.Reattach(c, nested, func(status isolate.Status, measured bool, err error) {
			defer s.unreadable.Add(-1)
			switch {
			case err != nil:
				s.RetryReattach(c, nested, wanted, done)
			case wanted():
				done(status, measured)
			case measured:
				s.controls.Do(c.Owner, func() { s.meter.Remove(string(c.ID)) })
			}
		})
	})
}

// Unreadable returns the number of containers for which RetryReattach is still trying. Any goroutine may call it.
func (s *Supervisor) Unreadable() int { return int(s.unreadable.Load()) }

// ReadStatus reads a container's status in the background.
func (s *Supervisor) ReadStatus(c Container, done func(isolate.Status, error)) {
	s.controls.Do(c.Owner, func() {
		status, err := s.driver.Status(c.ID)
		s.loop.Post(func() { done(status, err) })
	})
}
