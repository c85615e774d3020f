package runner

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature/featuretest"
	"muster/node/frameworks/runner/driver"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

// counter is a Core that stores a count.
type counter struct{ n, written byte }

func (c *counter) Framework() *mesos.FrameworkInfo    { return nil }
func (c *counter) Idle() bool                         { return true }
func (c *counter) Handle(time.Time, *scheduler.Event) {}
func (c *counter) FrameworkRemoved(time.Time)         {}
func (c *counter) Tick(time.Time)                     {}
func (c *counter) Deadline() time.Time                { return time.Time{} }
func (c *counter) Problems() []driver.Problem         { return nil }
func (c *counter) TakeOutput() ([]*registry.Entry, []*scheduler.Call, []string) {
	if c.n == c.written {
		return nil, nil, nil
	}
	c.written = c.n
	return []*registry.Entry{{Store: new("counts"), Key: new("n"), Value: []byte{c.n}}}, nil, []string{"counted"}
}

// A change that cannot be stored has no effect. The caller gets an error, and the restored Core does not contain the
// change.
func TestUnstoredChangeHasNoEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := errors.New("the disk is full")
		var refuse error
		log, reported := featuretest.NewLog(), 0
		log.Before = func(*registry.Op) error { return refuse }
		term := featuretest.Leading(t, log).Current()
		r := New(Config[*counter, string]{
			Store: "counts", Publish: func(list []string) { reported += len(list) },
			New: func(entries map[string][]byte) (*counter, error) {
				c := &counter{}
				if b := entries["n"]; b != nil {
					c.n, c.written = b[0], b[0]
				}
				return c, nil
			},
		})
		count := func(c *counter, _ time.Time) error { c.n++; return nil }
		if err := r.Do(t.Context(), count); !errors.Is(err, ErrNotLeader) {
			t.Errorf("Do before becoming leader: got %v, want ErrNotLeader", err)
		}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { r.Run(ctx, term) })
		synctest.Wait()
		if err := r.Do(t.Context(), count); err != nil {
			t.Fatal(err)
		}
		refuse = full
		if err := r.Do(t.Context(), count); !errors.Is(err, ErrNotStored) || !errors.Is(err, full) {
			t.Errorf("failed write: got %v, want ErrNotStored", err)
		}
		refuse = nil
		if err := r.Do(t.Context(), func(c *counter, _ time.Time) error {
			if c.n != 1 {
				t.Errorf("the counter is %d, want the stored value 1", c.n)
			}
			return nil
		}); err != nil {
			t.Error(err)
		}
		if reported != 1 {
			t.Errorf("published %d events, want 1", reported)
		}
		stop()
		running.Wait()
	})
}

// wide is a test Core whose writes are too large for a single registry operation.
type wide struct{ counter }

func (c *wide) TakeOutput() (out []*registry.Entry, _ []*scheduler.Call, _ []string) {
	if c.n == c.written {
		return nil, nil, nil
	}
	c.written = c.n
	for _, key := range []string{"a", "b", "c"} {
		out = append(out, &registry.Entry{Store: new("counts"), Key: &key, Value: make([]byte, 300<<10)})
	}
	return out, nil, nil
}

// A large change must be stored atomically, even if the leader crashes between any two of its operations.
func TestLargeChangeIsStoredAtomically(t *testing.T) {
	for lives := range 5 {
		synctest.Test(t, func(t *testing.T) {
			log, left := featuretest.NewLog(), lives
			ctx, die := context.WithCancel(t.Context())
			r := New(Config[*wide, string]{
				Store: "counts", Publish: func([]string) {},
				New: func(map[string][]byte) (*wide, error) { return &wide{}, nil },
			})
			log.Before = func(op *registry.Op) error {
				switch {
				case op.GetStageEntries() == nil:
					t.Errorf("crash after %d operations: a partial write was proposed without staging",
						lives)
				case left == 0:
					die()
					return ctx.Err()
				}
				left--
				return nil
			}
			term := featuretest.Leading(t, log).Current()
			var running sync.WaitGroup
			running.Go(func() { r.Run(ctx, term) })
			synctest.Wait()
			err := r.Do(t.Context(), func(c *wide, _ time.Time) error { c.n++; return nil })
			die()
			running.Wait()
			n := len(log.State.Entries("counts"))
			if (err == nil) != (lives >= 3) || err != nil && !errors.Is(err, ErrNotStored) || (err == nil) != (n == 3) || n%3 != 0 {
				t.Errorf("crash after %d operations: got error %v with %d of 3 entries stored, want an atomic write",
					lives, err, n)
			}
		})
	}
}
