package volumes

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// lockTable grants exclusive locks on sets of keys, in the order of the requests. The zero value is ready for use.
type lockTable struct {
	mu    sync.Mutex
	queue []*lockRequest
}

type lockRequest struct {
	keys     []string
	preempt  bool                    // cancel the earlier requests for these keys
	cancel   context.CancelCauseFunc // nil if this request cannot be preempted
	released chan struct{}
}

var errPreempted = errors.New("another operation needs the volume")

func (t *lockTable) lock(ctx context.Context, r lockRequest) (unlock func(), err error) {
	r.released = make(chan struct{})
	t.mu.Lock()
	earlier := slices.DeleteFunc(slices.Clone(t.queue), func(o *lockRequest) bool {
		return !slices.ContainsFunc(o.keys, func(key string) bool { return slices.Contains(r.keys, key) })
	})
	t.queue = append(t.queue, &r)
	t.mu.Unlock()
	unlock = func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.queue = slices.DeleteFunc(t.queue, func(o *lockRequest) bool { return o == &r })
		close(r.released)
	}
	for _, o := range earlier {
		if r.preempt && o.cancel != nil {
			o.cancel(errPreempted)
		}
	}
	for _, o := range earlier {
		select {
		case <-o.released:
		case <-ctx.Done():
			unlock()
			return nil, context.Cause(ctx)
		}
	}
	return unlock, nil
}

func (c *call) keys() (keys []string) {
	for _, v := range c.volumes {
		keys = append(keys, v.Key)
	}
	return keys
}
