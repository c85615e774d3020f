package sandbox

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"muster/node/agent/loop"
)

// Collector garbage-collects old sandboxes. Unless noted otherwise, only the event loop may use it.
type Collector struct {
	loop      *loop.Loop
	sandboxes *Sandboxes
	rules     GCConfig
	inUse     func() []string // returns the sandboxes of containers that are running or whose exit is unacknowledged
	log       *slog.Logger

	touchPool    *loop.Pool
	retiring     map[string]bool // sandboxes whose age is about to be reset
	sweepWaiters []func()        // callbacks to run when the current sweep ends; nil if no sweep is running
	needRoom     atomic.Int32    // number of FreeSpace calls in progress
	// oldest is a time before which no remaining sandbox became unused. It is zero if the last scan is outdated.
	oldest time.Time

	removed, failed, pending atomic.Uint64
}

// NewCollector returns a Collector that is idle until Schedule or Sweep is called.
func NewCollector(l *loop.Loop, s *Sandboxes, rules GCConfig, inUse func() []string, log *slog.Logger) *Collector {
	return &Collector{loop: l, sandboxes: s, rules: rules, inUse: inUse, log: log, touchPool: l.NewPool(8, 5*time.Second, nil), retiring: make(map[string]bool)}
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
			if age, err := c.maxAge(); err == nil && c.rules.Now().Sub(oldest) < age {
				c.loop.Post(c.Schedule)
			} else { // the sweep reports a persistent error
				c.loop.Post(func() { c.Sweep(c.Schedule) })
			}
		})
	})
}

// Sweep deletes old sandboxes and then calls done. If a sweep is already running, the call waits for that sweep
// instead. A sandbox is kept if it is in use either before or after the directory scan. This protects the sandboxes of
// containers that start or exit during the scan.
func (c *Collector) Sweep(done func()) {
	c.sweepWaiters = append(c.sweepWaiters, done)
	if len(c.sweepWaiters) > 1 {
		return
	}
	before := c.used()
	c.oldest = c.rules.Now()
	c.loop.Spawn(func() {
		found, err := c.sandboxes.List()
		if err != nil {
			c.log.Warn("failed to list all old sandboxes", "err", err)
		}
		c.loop.Post(func() {
			after := c.used()
			inUse := func(path string) bool { return before[path] || after[path] }
			if err != nil {
				c.oldest = time.Time{}
			}
			for _, s := range found {
				if s.Since.Before(c.oldest) && !inUse(s.Path) {
					c.oldest = s.Since
				}
			}
			c.loop.Spawn(func() {
				c.remove(found, inUse)
				c.loop.Post(func() {
					all := c.sweepWaiters
					c.sweepWaiters = nil
					for _, done := range all {
						done()
					}
				})
			})
		})
	})
}

// remove deletes those of the given sandboxes that have expired, and updates the counters. It runs in a background job.
func (c *Collector) remove(found []GCCandidate, inUse func(path string) bool) {
	ctx := c.loop.Context()
	all, err := c.sandboxes.Collect(ctx, found, inUse, c.rules.Now(), c.maxAge, c.log)
	c.removed.Add(all.Removed)
	c.failed.Add(all.Failed)
	switch {
	case err == nil:
		c.pending.Store(all.Pending)
	case ctx.Err() == nil:
		c.log.Warn("failed to remove old sandboxes", "err", err)
	}
}

// maxAge returns the age at which sandboxes are deleted. It is zero while FreeSpace is running.
func (c *Collector) maxAge() (time.Duration, error) {
	if c.needRoom.Load() > 0 {
		return 0, nil
	}
	return c.rules.MaxAge(c.sandboxes.work)
}

// FreeSpace deletes all unused sandboxes, regardless of age. It blocks, so it must be called from a job.
func (c *Collector) FreeSpace(ctx context.Context) {
	c.needRoom.Add(1)
	defer c.needRoom.Add(-1)
	done := make(chan struct{})
	c.loop.Post(func() { c.Sweep(func() { close(done) }) })
	select {
	case <-done:
	case <-ctx.Done():
	}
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
