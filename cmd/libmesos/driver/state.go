package driver

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/google/uuid"

	"muster/node/client"
)

// State is org.apache.mesos.state.AbstractState: variables that are kept elsewhere.
type State struct {
	store  store
	ctx    context.Context // of all that is asked of it; it has no caller that would hand one down
	cancel context.CancelFunc
	asked  sync.WaitGroup
}

// store is where variables are. It tries until ctx ends, or there is no use in it.
type store interface {
	get(ctx context.Context, name string) (client.Variable, error)
	// set stores v; not if another than replaces is there.
	set(ctx context.Context, v client.Variable, replaces string) (stored bool, err error)
	remove(ctx context.Context, v client.Variable) (removed bool, err error)
	names(ctx context.Context) ([]string, error)
	close() error
}

// NewState returns the state of a class, given what its initialize was given.
func NewState(class string, p Parameters) *State {
	s := &State{}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	var err error
	if class == "LevelDBState" {
		s.store, err = openLevels(p.string(0))
	} else {
		s.store, err = newClusterStore(p.string(0), p.string(1), p.string(2), string(p.bytes(3)))
	}
	if err != nil {
		s.store = broken{err}
	}
	return s
}

// Close ends what is still asked.
func (s *State) Close() {
	s.cancel()
	go func() { // Java's finalizer is not to wait
		s.asked.Wait()
		if err := s.store.close(); err != nil {
			logger(slog.LevelWarn).Warn("failed to close state storage", "err", err)
		}
	}()
}

// Answer is the result of an operation on a state: Java's Future.
type Answer struct {
	stop      context.CancelFunc
	complete  sync.Once
	there     chan struct{} // closed once block and cancelled are set
	block     []byte
	cancelled bool
}

// Ask starts the operation that a native method is named for.
func (s *State) Ask(method string, p Parameters) *Answer {
	ctx, stop := context.WithCancel(s.ctx)
	a := &Answer{stop: stop, there: make(chan struct{})}
	s.asked.Go(func() {
		defer stop()
		var out callback // only its items are used
		if err := s.do(ctx, method, p, &out); err != nil {
			out = callback{}
			out.add('x', []byte(err.Error()+"\x00"))
		}
		a.set(out.items, false)
	})
	return a
}

// set completes the answer unless it is complete, and reports whether it did.
func (a *Answer) set(block []byte, cancelled bool) (first bool) {
	a.complete.Do(func() {
		a.block, a.cancelled, first = block, cancelled, true
		close(a.there)
	})
	return first
}

// Cancel stops further attempts and completes the answer. It returns false if that was already complete. A change
// that has been sent may still take effect.
func (a *Answer) Cancel() bool {
	defer a.stop()
	var out callback
	out.add('c', nil)
	return a.set(out.items, true)
}

// Cancelled reports whether Cancel has succeeded.
func (a *Answer) Cancelled() bool { return a.Wait(0) != nil && a.cancelled }

// Wait returns the answer as the C half reads it, nil if it is not there in time; for ever if that is negative.
func (a *Answer) Wait(wait time.Duration) []byte {
	if wait < 0 {
		<-a.there
		return a.block
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-a.there:
		return a.block
	default:
	}
	select {
	case <-a.there:
		return a.block
	case <-timer.C:
		return nil
	}
}

func (s *State) do(ctx context.Context, method string, p Parameters, out *callback) error {
	switch method {
	case "fetch":
		v, err := s.store.get(ctx, p.string(0))
		out.variable(v)
		return err
	case "store":
		v := variable(p)
		read := v.Version
		v.Version = uuid.NewString()
		stored, err := s.store.set(ctx, v, read)
		if stored {
			out.variable(v)
		} else {
			out.add('0', nil)
		}
		return err
	case "expunge":
		removed, err := s.store.remove(ctx, variable(p))
		out.add('z', map[bool][]byte{false: {0}, true: {1}}[removed])
		return err
	case "names":
		names, err := s.store.names(ctx)
		out.add('l', nil)
		for _, name := range names {
			out.string(name)
		}
		return err
	}
	return fmt.Errorf("unknown method %s", method)
}

// A variable's Java half holds a block of its name, version and value.
func variable(p Parameters) client.Variable {
	return client.Variable{Name: p.string(0), Version: string(p.bytes(1)), Value: p.bytes(2)}
}

func (c *callback) variable(v client.Variable) {
	c.add('v', nil)
	c.add(0, units(v.Name))
	c.add(1, []byte(v.Version))
	c.add(2, v.Value)
}

// broken is a store that was never one.
type broken struct{ err error }

func (b broken) get(context.Context, string) (client.Variable, error) {
	return client.Variable{}, b.err
}
func (b broken) set(context.Context, client.Variable, string) (bool, error) { return false, b.err }
func (b broken) remove(context.Context, client.Variable) (bool, error)      { return false, b.err }
func (b broken) names(context.Context) ([]string, error)                    { return nil, b.err }
func (b broken) close() error                                               { return nil }
