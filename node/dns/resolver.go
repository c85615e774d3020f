package dns

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	maxCachedNames    = 4096
	maxQueuedFetches  = 256
	concurrentFetches = 8
)

var errTooManyFetches = errors.New("too many names are being resolved")

// Voters connects a node to the voters, which build the records for the whole cluster.
type Voters interface {
	// BuildsRecords reports whether this node builds the records itself, as a voter does. It does not block.
	BuildsRecords() bool
	// Self describes this node. It does not block.
	Self() Client
	// Lookup requests the entry of a canonical name from a voter. It returns errors.ErrUnsupported if the voters run a
	// release that does not serve entries.
	Lookup(ctx context.Context, name string, c Client) (Entry, error)
}

// Resolver resolves the names in the zone. A voter uses its own Book. Any other node requests each name from a voter
// and caches it, so that its cost does not depend on the size of the cluster. If no voter responds, cached entries are
// used regardless of their age.
type Resolver struct {
	book   *Book
	voters Voters
	queue  chan *cachedName // names that wait to be fetched

	mu    sync.Mutex
	names map[string]*cachedName
}

// cachedName is the cache entry for one name. It is guarded by Resolver.mu.
type cachedName struct {
	name    string
	entry   Entry
	err     error     // error from fetching the entry; nil once an entry is cached
	built   time.Time // when the voter built the entry's records
	expires time.Time
	used    time.Time
	failing bool     // the last fetch failed, so queries do not wait for the next one
	pending *refresh // nil unless a fetch is queued or running
}

// NewResolver returns a resolver with an empty cache.
func NewResolver(book *Book, voters Voters) *Resolver {
	return &Resolver{
		book: book, voters: voters, queue: make(chan *cachedName, maxQueuedFetches), names: map[string]*cachedName{},
	}
}

// Book returns the cache of locally built records. Querying it makes this node replicate the leader's view.
func (r *Resolver) Book() *Book { return r.book }

// Run runs the book and fetches the names that queries request, until ctx is done.
func (r *Resolver) Run(ctx context.Context) error {
	var all sync.WaitGroup
	defer all.Wait()
	for range concurrentFetches {
		all.Go(func() {
			for {
				select {
				case <-ctx.Done():
					return
				case c := <-r.queue:
					r.fetch(ctx, c)
				}
			}
		})
	}
	return r.book.Run(ctx)
}

// Lookup returns the entry of a name, which must not be modified.
func (r *Resolver) Lookup(ctx context.Context, name string) (Entry, error) {
	if r.voters.BuildsRecords() {
		return r.book.Lookup(ctx, name, r.voters.Self())
	}
	c, pending, deadline := r.requestFetch(canonical(name))
	pending.wait(ctx, deadline)
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.err != nil {
		return Entry{}, fmt.Errorf("failed to resolve %s through a voter: %w", c.name, c.err)
	}
	return c.entry, nil
}

// requestFetch queues a fetch for a name if its cache entry is missing or has expired. It returns the cache entry, the
// fetch that the query should wait for, or nil, and the deadline for that wait. The deadline is zero if there is no
// cached entry to fall back on.
func (r *Resolver) requestFetch(name string) (*cachedName, *refresh, time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now, c := time.Now(), r.names[name]
	if c == nil {
		r.evict()
		c = &cachedName{name: name, err: context.DeadlineExceeded}
		r.names[name] = c
	}
	if c.used = now; now.Before(c.expires) {
		return c, nil, time.Time{}
	}
	if c.pending == nil {
		select {
		case r.queue <- c:
			c.pending = &refresh{began: now, done: make(chan struct{})}
		default:
			if c.err != nil {
				c.err = errTooManyFetches
			}
			return c, nil, time.Time{}
		}
	}
	switch {
	case c.err != nil:
		return c, c.pending, time.Time{}
	case c.failing:
		return c, nil, time.Time{}
	case !c.entry.Exists:
		return c, c.pending, c.pending.began.Add(coldWait)
	}
	return c, c.pending, c.pending.deadline(now.Sub(c.built))
}

// evict removes a quarter of the names if the cache is full: first those that do not exist, then the least recently
// used. The caller must hold the lock.
func (r *Resolver) evict() {
	if len(r.names) < maxCachedNames {
		return
	}
	all := slices.SortedFunc(maps.Values(r.names), func(a, b *cachedName) int {
		switch {
		case a.entry.Exists == b.entry.Exists:
			return a.used.Compare(b.used)
		case a.entry.Exists:
			return 1
		}
		return -1
	})
	for _, c := range all[:len(all)/4] {
		delete(r.names, c.name)
	}
}

func (r *Resolver) fetch(ctx context.Context, c *cachedName) {
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	self := r.voters.Self()
	e, err := r.voters.Lookup(ctx, c.name, self)
	if errors.Is(err, errors.ErrUnsupported) {
		e, err = r.book.Lookup(ctx, c.name, self)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if c.failing = err != nil; !c.failing {
		// A voter that is cut off from the leader may have older records than this node has already seen.
		if built := now.Add(-e.Age); !built.Before(c.built) {
			c.entry, c.built, c.err = e, built, nil
		}
		c.expires = now.Add(e.ValidFor)
	} else if c.err != nil {
		c.err = err
	} else {
		c.expires = now.Add(freshFor)
	}
	close(c.pending.done)
	c.pending = nil
}
