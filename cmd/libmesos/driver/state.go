package driver

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"
	"uuid"

	"muster/node/client"
)

// State implements org.apache.mesos.state.AbstractState, a store of versioned variables.
type State struct {
	store    store
	ctx      context.Context // scopes all operations; Java callers cannot pass a context
	cancel   context.CancelFunc
	inFlight sync.WaitGroup
}

// store is a storage backend for variables. Its methods retry until ctx is done or the error is permanent.
type store interface {
	get(ctx context.Context, name string) (client.Variable, error)
	// set stores v if the variable does not exist, or if the stored version equals the replaces argument.
	set(ctx context.Context, v client.Variable, replaces string) (stored bool, err error)
	remove(ctx context.Context, v client.Variable) (removed bool, err error)
	names(ctx context.Context) ([]string, error)
	close() error
}

// NewState creates the State for a Java class from the parameters of its initialize method.
func NewState(class string, p Parameters) *State {
	s := &State{}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	var err error
	if class == "LevelDBState" {
		s.store, err = openLevelDB(p.string(0))
	} else {
		s.store, err = newClusterStore(p.string(0), p.string(1), p.string(2), string(p.bytes(3)))
	}
	if err != nil {
		s.store = failedStore{err}
	}
	return s
}

// Close cancels pending operations and closes the store in the background.
func (s *State) Close() {
	s.cancel()
	go func() { // do not block Java's finalizer
		s.inFlight.Wait()
		if err := s.store.close(); err != nil {
			logger(slog.LevelWarn).Warn("failed to close state storage", "err", err)
		}
	}()
}

// Answer is the eventual result of an asynchronous State operation. It backs a Java Future.
type Answer struct {
	stop      context.CancelFunc
	complete  sync.Once
	ready     chan struct{} // closed once the fields block and cancelled are set
	block     []byte
	cancelled bool
}

// Ask starts an asynchronous operation on the stored variables, such as a fetch or a store. The operation is selected
// by the name of its native Java method.
func (s *State) Ask(method string, p Parameters) *Answer {
	ctx, stop := context.WithCancel(s.ctx)
	a := &Answer{stop: stop, ready: make(chan struct{})}
	s.inFlight.Go(func() {
		defer stop()
		var out callback // only out.items is used
		if err := s.do(ctx, method, p, &out); err != nil {
			out = callback{}
			out.add('x', []byte(err.Error()+"\x00"))
		}
		a.set(out.items, false)
	})
	return a
}

// set stores the result and reports true, unless the answer is already complete.
func (a *Answer) set(block []byte, cancelled bool) (first bool) {
	a.complete.Do(func() {
		a.block, a.cancelled, first = block, cancelled, true
		close(a.ready)
	})
	return first
}

// Cancel stops further attempts and completes the answer. It returns false if the answer was already complete. A change
// that has been sent may still take effect.
func (a *Answer) Cancel() bool {
	defer a.stop()
	var out callback
	out.add('c', nil)
	return a.set(out.items, true)
}

// Cancelled reports whether Cancel has succeeded.
func (a *Answer) Cancelled() bool { return a.Wait(0) != nil && a.cancelled }

// Wait returns the result encoded for the C code, or nil on timeout. A negative wait means no timeout.
func (a *Answer) Wait(wait time.Duration) []byte {
	if wait < 0 {
		<-a.ready
		return a.block
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-a.ready:
		return a.block
	default:
	}
	select {
	case <-a.ready:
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
		v.Version = uuid.New().String()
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

// variable decodes the name, version and value of a state variable from the bytes that a Java Variable holds.
func variable(p Parameters) client.Variable {
	return client.Variable{Name: p.string(0), Version: string(p.bytes(1)), Value: p.bytes(2)}
}

func (c *callback) variable(v client.Variable) {
	c.add('v', nil)
	c.add(0, encodeUTF16(v.Name))
	c.add(1, []byte(v.Version))
	c.add(2, v.Value)
}

// failedStore stands in for a store that could not be opened. Every operation returns the error.
type failedStore struct{ err error }

func (b failedStore) get(context.Context, string) (client.Variable, error) {
	return client.Variable{}, b.err
}
func (b failedStore) set(context.Context, client.Variable, string) (bool, error) { return false, b.err }
func (b failedStore) remove(context.Context, client.Variable) (bool, error)      { return false, b.err }
func (b failedStore) names(context.Context) ([]string, error)                    { return nil, b.err }
func (b failedStore) close() error                                               { return nil }
