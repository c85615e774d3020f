package kubeapi

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/frameworks/kubernetes/object"
)

// Limits of the delay before a Cache lists its collection again.
const minRelistDelay, maxRelistDelay = 100 * time.Millisecond, 3 * time.Second

// Cache is a copy of a collection. It keeps its objects while the API server is unreachable.
type Cache[T any] struct {
	mu      sync.Mutex
	objects map[string]*T // nil until the first list
	err     error

	cancel  context.CancelFunc
	running sync.WaitGroup
}

// Snapshot is the content of a Cache at one time.
type Snapshot[T any] struct {
	Objects []*T  // ordered by namespace and name; read-only
	Listed  bool  // the collection has been read at least once
	Err     error // why the watch is down
}

// Current reports whether the snapshot follows the API server.
func (s Snapshot[T]) Current() bool { return s.Listed && s.Err == nil }

// StartCache watches a collection until Stop is called. After each change or failure, it sends to changed without
// blocking.
func StartCache[T any, P interface {
	*T
	Ref() object.Ref
}](ctx context.Context, api Client, path string, changed chan<- struct{}) *Cache[T] {
	c := &Cache[T]{}
	ctx, c.cancel = context.WithCancel(ctx)
	update := func(changes object.Changes[T], err error) {
		c.update(changes, err, func(o *T) string { return P(o).Ref().String() })
		backoff.Wake(changed)
	}
	c.running.Go(func() {
		retry := backoff.Backoff{Min: minRelistDelay, Max: maxRelistDelay}
		for ctx.Err() == nil {
			err := Watch(ctx, api, path, func(changes object.Changes[T]) error {
				update(changes, nil)
				return nil
			})
			update(object.Changes[T]{}, err)
			backoff.Sleep(ctx, retry.Next())
		}
	})
	return c
}

func (c *Cache[T]) update(changes object.Changes[T], err error, key func(*T) string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = err
	if changes.Complete {
		c.objects = map[string]*T{}
	}
	for _, e := range changes.Events {
		if e.Deleted {
			delete(c.objects, key(e.Object))
		} else {
			c.objects[key(e.Object)] = e.Object
		}
	}
}

// Stop closes the watch. It does nothing if c is nil.
func (c *Cache[T]) Stop() {
	if c != nil {
		c.cancel()
		c.running.Wait()
	}
}

// Snapshot returns the current content.
func (c *Cache[T]) Snapshot() Snapshot[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := Snapshot[T]{Listed: c.objects != nil, Err: c.err}
	for _, key := range slices.Sorted(maps.Keys(c.objects)) {
		s.Objects = append(s.Objects, c.objects[key])
	}
	return s
}
