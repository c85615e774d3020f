package volumes

import (
	"context"
	"errors"
)

// writer is a request that writes to a set of new volumes.
type writer struct {
	term, sequence uint64
	cancel         context.CancelCauseFunc
	done           chan struct{}
}

var errSuperseded = errors.New("a later request writes to this volume")

// beginWriting makes a call the only writer of its volumes, until end is called. A delayed request can therefore not
// modify a copy after the leader has put it into service.
func (s *Server) beginWriting(ctx context.Context, c *call) (end func(), err error) {
	w := &writer{c.Term, c.Sequence, c.cancel, make(chan struct{})}
	var earlier []*writer
	s.mu.Lock()
	for _, key := range c.keys() {
		previous := s.writers[key]
		if previous == nil {
			continue
		}
		if previous.term > w.term || previous.term == w.term && previous.sequence >= w.sequence {
			s.mu.Unlock()
			return nil, errSuperseded
		}
		earlier = append(earlier, previous)
	}
	for _, key := range c.keys() {
		s.writers[key] = w
	}
	s.mu.Unlock()
	for _, previous := range earlier {
		previous.cancel(errSuperseded)
		<-previous.done
	}
	if err := s.checkUnused(ctx, c); err != nil {
		close(w.done)
		return nil, err
	}
	for _, v := range c.volumes {
		s.cfg.Agent.ApplyVolumeQuota(v)
	}
	return func() { close(w.done) }, nil
}
