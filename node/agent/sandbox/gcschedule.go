package sandbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"muster/node/agent/limitation"
	"muster/node/agent/loop"
)

// Collector garbage-collects old sandboxes. Unless noted otherwise, only the event loop may use it.
type Collector struct {
	loop      *loop.Loop
	sandboxes *Sandboxes
	rules     GCConfig
	inUse     func() []string // returns the sandboxes of containers that are running or whose exit is unacknowledged
	log       *slog.Logger

	touchPool *loop.Pool
	retiring  map[string]bool // sandboxes whose age is about to be reset
	sweeping  chan struct{}   // has an element while a job deletes sandboxes
	// oldest is a time before which no remaining sandbox became unused. It is zero if the last scan is outdated.
	oldest time.Time

	removed, failed, pending atomic.Uint64
}

// NewCollector returns a Collector that is idle until Schedule or FreeSpace is called.
func NewCollector(l *loop.Loop, s *Sandboxes, rules GCConfig, inUse func() []string, log *slog.Logger) *Collector {
	return &Collector{
		loop: l, sandboxes: s, rules: rules, inUse: inUse, log: log, touchPool: l.NewPool(8, 5*time.Second, nil),
		retiring: make(map[string]bool), sweeping: make(chan struct{}, 1),
	}
}

// Stats returns the collection counters since the agent started. It is safe for concurrent use.
func (c *Collector) Stats() GCStats {
	return GCStats{Removed: c.removed.Load(), Failed: c.failed.Load(), Pending: c.pending.Load()}
}

// Schedule starts the periodic deletion of old sandboxes. The cost of a sweep grows with the number of retained
// sandboxes, so it is skipped while none has become unused and none can have expired.
func (c *Collector) Schedule() {
	c.loop.After(c.rules.Interval, func() {
		oldest := c.oldest
		c.loop.Spawn(func() {
			ctx := c.loop.Context()
			if age, err := c.MaxAge(); err != nil || c.rules.Now().Sub(oldest) >= age {
				if err := c.sweep(ctx, c.hasExpired); err != nil && ctx.Err() == nil {
					c.log.Warn("failed to remove old sandboxes", "err", err)
				}
			}
			c.loop.Post(c.Schedule)
		})
	})
}

// MaxAge returns the age at which sandboxes are deleted, given the current disk usage. It is safe for concurrent use.
func (c *Collector) MaxAge() (time.Duration, error) {
	usage, err := c.rules.Usage(c.sandboxes.work)
	if err != nil {
		return 0, fmt.Errorf("read disk usage of %s: %w", c.sandboxes.work, err)
	}
	return time.Duration(float64(c.rules.Delay) * max(0, 1-*c.rules.Headroom-usage)), nil
}

func (c *Collector) hasExpired(s GCCandidate) (bool, error) {
	age, err := c.MaxAge()
	return c.rules.Now().Sub(s.Since) >= age, err
}

// FreeSpace deletes unused sandboxes, oldest first, until enough returns true. It must be called from a job.
func (c *Collector) FreeSpace(ctx context.Context, enough func() bool) error {
	return c.sweep(ctx, func(GCCandidate) (bool, error) { return !enough(), nil })
}

// UnusedBytes returns the size of the unused sandboxes. It stops measuring at limit. It must be called from a job.
func (c *Collector) UnusedBytes(ctx context.Context, limit int64) (bytes int64, err error) {
	unused, err := c.listUnused(ctx)
	for ; len(unused) > 0 && bytes < limit && err == nil; unused = unused[1:] {
		var size int64
		size, err = limitation.Usage(ctx, filepath.Join(c.sandboxes.work, unused[0].Path))
		if bytes += size; errors.Is(err, fs.ErrNotExist) { // a sweep has deleted it
			err = nil
		}
	}
	return bytes, err
}

// sweep deletes unused sandboxes, oldest first, until one is not due. It runs in a job.
func (c *Collector) sweep(ctx context.Context, isDue func(GCCandidate) (bool, error)) error {
	select {
	case c.sweeping <- struct{}{}:
		defer func() { <-c.sweeping }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	unused, err := c.listUnused(ctx)
	if err != nil {
		return err
	}
	for ; len(unused) > 0; unused = unused[1:] {
		due, err := isDue(unused[0])
		if err = cmp.Or(err, context.Cause(ctx)); err != nil {
			return err
		}
		if !due {
			break
		}
		dir := filepath.Join(c.sandboxes.work, unused[0].Path)
		if err := c.sandboxes.remove(unused[0].Path); err != nil {
			c.failed.Add(1)
			c.log.Warn("failed to remove old sandbox", "directory", dir, "err", err)
			continue
		}
		c.removed.Add(1)
		c.log.Info("old sandbox removed", "directory", dir)
	}
	c.pending.Store(uint64(len(unused)))
	return nil
}

// listUnused returns the sandboxes that are in use neither before nor after a directory scan, oldest first. This
// protects the sandboxes of containers that start or exit during the scan. It runs in a job.
func (c *Collector) listUnused(ctx context.Context) ([]GCCandidate, error) {
	before, err := loop.Query(ctx, c.loop, func(answer func(map[string]bool, error)) {
		c.oldest = c.rules.Now()
		answer(c.used(), nil)
	})
	if err != nil {
		return nil, err
	}
	found, listErr := c.sandboxes.List()
	if listErr != nil {
		c.log.Warn("failed to list all old sandboxes", "err", listErr)
	}
	slices.SortFunc(found, func(a, b GCCandidate) int { return a.Since.Compare(b.Since) })
	return loop.Query(ctx, c.loop, func(answer func([]GCCandidate, error)) {
		after := c.used()
		unused := slices.DeleteFunc(found, func(s GCCandidate) bool { return before[s.Path] || after[s.Path] })
		if listErr != nil {
			c.oldest = time.Time{}
		} else if len(unused) > 0 && unused[0].Since.Before(c.oldest) {
			c.oldest = unused[0].Since
		}
		answer(unused, nil)
	})
}

func (c *Collector) used() map[string]bool {
	used := make(map[string]bool)
	for _, dir := range c.inUse() {
		if p := c.sandboxes.TopLevelPath(dir); p != "" {
			used[p] = true
		}
	}
	for p := range c.retiring {
		used[p] = true
	}
	return used
}

// MarkUnused starts the retention period of the sandbox that contains dir. It is called when the sandbox's task or
// executor is removed.
func (c *Collector) MarkUnused(dir string) {
	inside := c.sandboxes.TopLevelPath(dir)
	if inside == "" {
		return
	}
	c.retiring[inside] = true
	c.touchPool.Do("", func() {
		if err := c.sandboxes.touch(inside); err != nil {
			c.log.Warn("failed to update sandbox timestamp; it may be removed early", "directory", inside, "err", err)
		}
		c.loop.Post(func() {
			delete(c.retiring, inside)
			c.oldest = time.Time{}
		})
	})
}
