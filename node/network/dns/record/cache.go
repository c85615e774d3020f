package record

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
	// MaxCachedNames is the capacity of a Cache.
	MaxCachedNames    = 4096
	maxQueuedFetches  = 256
	concurrentFetches = 8
	retryAfter        = time.Second // minimum interval between retries after fetching a cached name has failed
)

var errTooManyFetches = errors.New("too many names are being resolved")

// Cache holds the entries that were fetched from another node or process. If a fetch fails, the cached entry is used
// regardless of its age.
type Cache struct {
	source func(ctx context.Context, name string) (Entry, error)
	queue  chan *cachedName // names that wait to be fetched

	mu    sync.Mutex
	names map[string]*cachedName
}

// cachedName is the cache entry for one name. It is guarded by Cache.mu.
type cachedName struct {
	name    string
	entry   Entry
	err     error     // error from fetching the entry; nil once an entry is cached
	built   time.Time // when the source built the entry's records
	expires time.Time
	used    time.Time
	failing bool     // the last fetch failed, so queries use the cached entry without waiting
	pending *Refresh // nil unless a fetch is queued or running
}

// NewCache returns an empty cache. fetch returns the entry of a canonical name.
func NewCache(fetch func(ctx context.Context, name string) (Entry, error)) *Cache {
	return &Cache{source: fetch, queue: make(chan *cachedName, maxQueuedFetches), names: map[string]*cachedName{}}
}

// Run fetches the names that queries request, until ctx is done.
func (r *Cache) Run(ctx context.Context) {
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
}

// Lookup returns the entry of a name, which must not be modified.
func (r *Cache) Lookup(ctx context.Context, name string) (Entry, error) {
	c, pending, deadline := r.requestFetch(Canonical(name))
	pending.Wait(ctx, deadline)
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.err != nil {
		return Entry{}, fmt.Errorf("failed to resolve %s: %w", c.name, c.err)
	}
	e := c.entry
	e.Age, e.ValidFor = time.Since(c.built), max(time.Until(c.expires), 0)
	if c.failing {
		e.ValidFor = 0
	}
	return e, nil
}

// SourceRecovered clears the record of failed fetches, so that queries wait for fresh entries again instead of using
// stale entries.
func (r *Cache) SourceRecovered() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.names {
		if c.failing {
			c.failing, c.expires = false, time.Time{}
		}
	}
}

// requestFetch queues a fetch for a name if its cache entry is missing or has expired. It returns the cache entry, the
// fetch to wait for (if any), and a deadline for waiting. The deadline is zero, meaning none, if there is no older
// entry to serve instead.
func (r *Cache) requestFetch(name string) (*cachedName, *Refresh, time.Time) {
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
			c.pending = NewRefresh()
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
		return c, c.pending, c.pending.began.Add(ColdWait)
	}
	return c, c.pending, c.pending.Deadline(now.Sub(c.built))
}

// evict removes a quarter of the entries if the cache is full. It removes negative entries first, and then the least
// recently used entries. The caller must hold the lock.
func (r *Cache) evict() {
	if len(r.names) < MaxCachedNames {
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

func (r *Cache) fetch(ctx context.Context, c *cachedName) {
	ctx, cancel := context.WithTimeout(ctx, RefreshTimeout)
	defer cancel()
	e, err := r.source(ctx, c.name)
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if c.failing = err != nil; !c.failing {
		// A voter that is cut off from the leader may have older records than this node has already seen.
		built := now.Add(-e.Age)
		if e.IsCurrent() || !built.Before(c.built) && (!e.Unconfirmed || !c.entry.Exists) {
			c.entry, c.built, c.err = e, built, nil
		}
		c.expires = now.Add(e.ValidFor)
	} else if c.err != nil {
		c.err = err
	} else {
		c.expires = now.Add(retryAfter)
	}
	c.pending.Finish()
	c.pending = nil
}
