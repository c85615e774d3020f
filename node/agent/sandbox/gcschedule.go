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
	retired   map[string]bool // sandboxes whose age has been reset since the last sweep

	sweeping chan struct{} // has an element while a job deletes sandboxes; that job owns the next two fields
	queue    []GCCandidate // the unused sandboxes, oldest first
	scanned  time.Time     // when the queue was last read from the disk; zero if that has failed

	removed, failed, pending atomic.Uint64
}

// NewCollector returns a Collector that is idle until Schedule or FreeSpace is called.
func NewCollector(l *loop.Loop, s *Sandboxes, rules GCConfig, inUse func() []string, log *slog.Logger) *Collector {
	return &Collector{
		loop: l, sandboxes: s, rules: rules, inUse: inUse, log: log, touchPool: l.NewPool(8, 5*time.Second, nil),
		retiring: make(map[string]bool), retired: make(map[string]bool), sweeping: make(chan struct{}, 1),
	}
}

// Stats returns the collection counters since the agent started. It is safe for concurrent use.
func (c *Collector) Stats() GCStats {
	return GCStats{Removed: c.removed.Load(), Failed: c.failed.Load(), Pending: c.pending.Load()}
}

// Schedule starts the periodic deletion of old sandboxes.
func (c *Collector) Schedule() {
	c.loop.After(c.rules.Interval, func() {
		c.loop.Spawn(func() {
			ctx := c.loop.Context()
			if err := c.removeExpired(ctx); err != nil && ctx.Err() == nil {
				c.log.Warn("failed to remove old sandboxes", "err", err)
			}
			c.loop.Post(c.Schedule)
		})
	})
}

// removeExpired scans the disk only once in each retention period, because a sandbox that the queue lacks has become
// unused after the last scan. It runs in a job.
func (c *Collector) removeExpired(ctx context.Context) error {
	age, err := c.MaxAge()
	if err != nil {
		return err
	}
	return c.sweep(ctx, age, c.hasExpired)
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
	return c.sweep(ctx, 0, func(GCCandidate) (bool, error) { return !enough(), nil })
}

// UnusedBytes returns the size of the unused sandboxes. It stops measuring at limit. It must be called from a job.
func (c *Collector) UnusedBytes(ctx context.Context, limit int64) (bytes int64, err error) {
	used, err := loop.Query(ctx, c.loop, func(answer func(map[string]bool, error)) { answer(c.used(), nil) })
	if err != nil {
		return 0, err
	}
	unused, _, err := c.listUnused(ctx, used)
	for ; len(unused) > 0 && bytes < limit && err == nil; unused = unused[1:] {
		var size int64
		size, err = limitation.Usage(ctx, filepath.Join(c.sandboxes.work, unused[0].Path))
		if bytes += size; errors.Is(err, fs.ErrNotExist) { // a sweep has deleted it
			err = nil
		}
	}
	return bytes, err
}

// sweep deletes unused sandboxes, oldest first, until one is not due. It scans the disk unless the last scan is younger
// than maxScanAge. It runs in a job.
func (c *Collector) sweep(ctx context.Context, maxScanAge time.Duration, isDue func(GCCandidate) (bool, error)) error {
	select {
	case c.sweeping <- struct{}{}:
		defer func() { <-c.sweeping }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	used, err := c.updateQueue(ctx, maxScanAge)
	if err != nil {
		return err
	}
	var failed []GCCandidate
	defer func() {
		c.pending.Store(uint64(len(c.queue)))
		c.queue = slices.Insert(c.queue, 0, failed...) // the next sweep tries again
	}()
	for len(c.queue) > 0 {
		oldest := c.queue[0]
		due, err := isDue(oldest)
		if err = cmp.Or(err, context.Cause(ctx)); err != nil || !due {
			return err
		}
		if c.queue = c.queue[1:]; used[oldest.Path] { // MarkUnused queues it again
			continue
		}
		if err := c.removeIfUnchanged(oldest); err != nil {
			failed = append(failed, oldest)
			c.failed.Add(1)
			c.log.Warn("failed to remove old sandbox", "directory", filepath.Join(c.sandboxes.work, oldest.Path), "err", err)
		}
	}
	return nil
}

// removeIfUnchanged deletes a sandbox. If its age has been reset since it was queued, it is queued again instead.
func (c *Collector) removeIfUnchanged(queued GCCandidate) error {
	current, err := c.sandboxes.stat(queued.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case current.Since.After(queued.Since):
		c.enqueue(current)
		return nil
	}
	if err := c.sandboxes.remove(queued.Path); err != nil {
		return err
	}
	c.removed.Add(1)
	c.log.Info("old sandbox removed", "directory", filepath.Join(c.sandboxes.work, queued.Path))
	return nil
}

func (c *Collector) enqueue(s GCCandidate) {
	at, _ := slices.BinarySearchFunc(c.queue, s, compareAge)
	c.queue = slices.Insert(c.queue, at, s)
}

func compareAge(a, b GCCandidate) int { return a.Since.Compare(b.Since) }

// updateQueue adds the sandboxes that have become unused, and returns those that are in use.
func (c *Collector) updateQueue(ctx context.Context, maxScanAge time.Duration) (map[string]bool, error) {
	type sets struct{ used, retired map[string]bool }
	current, err := loop.Query(ctx, c.loop, func(answer func(sets, error)) {
		retired := c.retired
		c.retired = make(map[string]bool)
		answer(sets{c.used(), retired}, nil)
	})
	if err != nil {
		return nil, err
	}
	if now := c.rules.Now(); now.Sub(c.scanned).Abs() >= maxScanAge {
		var complete bool
		c.scanned = time.Time{}
		if c.queue, complete, err = c.listUnused(ctx, current.used); complete {
			c.scanned = now
		}
		return current.used, err
	}
	for path := range current.retired {
		if current.used[path] { // an executor that outlives one of its tasks
			continue
		}
		if s, err := c.sandboxes.stat(path); err == nil {
			c.enqueue(s)
		} else if !errors.Is(err, fs.ErrNotExist) {
			c.scanned = time.Time{} // the next scan reports the error
		}
	}
	return current.used, nil
}

// listUnused returns the sandboxes that are in use neither before nor after a directory scan, oldest first. This
// protects the sandboxes of containers that start or exit during the scan. It runs in a job.
func (c *Collector) listUnused(ctx context.Context, before map[string]bool) (_ []GCCandidate, complete bool, _ error) {
	found, listErr := c.sandboxes.List()
	if listErr != nil {
		c.log.Warn("failed to list all old sandboxes", "err", listErr)
	}
	after, err := loop.Query(ctx, c.loop, func(answer func(map[string]bool, error)) { answer(c.used(), nil) })
	if err != nil {
		return nil, false, err
	}
	slices.SortFunc(found, compareAge)
	return slices.DeleteFunc(found, func(s GCCandidate) bool { return before[s.Path] || after[s.Path] }), listErr == nil, nil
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
			c.retired[inside] = true
		})
	})
}
