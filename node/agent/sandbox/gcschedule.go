package sandbox

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"muster/node/agent/loop"
)

// Collector removes old sandboxes. It belongs to its loop's goroutine.
type Collector struct {
	loop      *loop.Loop
	sandboxes *Sandboxes
	rules     Collection
	inUse     func() []string // directories of what has not ended, or whose end was not acknowledged
	log       *slog.Logger

	dating   *loop.Pool
	retiring map[string]bool // sandboxes that are about to be dated
	swept    []func()        // wait for old sandboxes to be removed; nil: nobody is at it
	needRoom atomic.Int32    // who waits for room on the disk

	removed, failed, pending atomic.Uint64
}

// NewCollector returns one that is at it when Schedule or Sweep is called.
func NewCollector(l *loop.Loop, s *Sandboxes, rules Collection, inUse func() []string, log *slog.Logger) *Collector {
	return &Collector{loop: l, sandboxes: s, rules: rules, inUse: inUse, log: log, dating: l.NewPool(8, 5*time.Second, nil), retiring: make(map[string]bool)}
}

// Collected tells what became of sandboxes since the agent started. Anybody may ask.
func (c *Collector) Collected() Collected {
	return Collected{Removed: c.removed.Load(), Failed: c.failed.Load(), Pending: c.pending.Load()}
}

// Schedule has old sandboxes removed every interval.
func (c *Collector) Schedule() {
	c.loop.After(c.rules.Interval, func() { c.Sweep(c.Schedule) })
}

// Sweep removes old sandboxes, and calls done then; who asks while it is at it waits for the
// same. What is in use is asked for before the scan, so that what ends meanwhile is left for
// the next time, and after it, so that no new sandbox is taken for an old one.
func (c *Collector) Sweep(done func()) {
	c.swept = append(c.swept, done)
	if len(c.swept) > 1 {
		return
	}
	before := c.used()
	c.loop.Spawn(func() {
		found, err := c.sandboxes.Find()
		if err != nil {
			c.log.Warn("old sandboxes are not all found", "err", err)
		}
		c.loop.Post(func() {
			after := c.used()
			c.loop.Spawn(func() {
				c.remove(found, func(path string) bool { return before[path] || after[path] })
				c.loop.Post(func() {
					all := c.swept
					c.swept = nil
					for _, done := range all {
						done()
					}
				})
			})
		})
	})
}

// remove runs as a job.
func (c *Collector) remove(found []Old, inUse func(path string) bool) {
	ctx := c.loop.Context()
	all, err := c.sandboxes.Collect(ctx, found, inUse, c.rules.Now(), c.age, c.log)
	c.removed.Add(all.Removed)
	c.failed.Add(all.Failed)
	switch {
	case err == nil:
		c.pending.Store(all.Pending)
	case ctx.Err() == nil:
		c.log.Warn("old sandboxes are not removed", "err", err)
	}
}

// age is how old they become: no age at all while somebody needs the room.
func (c *Collector) age() (time.Duration, error) {
	if c.needRoom.Load() > 0 {
		return 0, nil
	}
	return c.rules.Age(c.sandboxes.work)
}

// MakeRoom removes sandboxes of any age that are not in use. It is called by a job.
func (c *Collector) MakeRoom(ctx context.Context) {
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
		if p := c.sandboxes.Outermost(dir); p != "" {
			used[p] = true
		}
	}
	for p := range c.retiring {
		used[p] = true
	}
	return used
}

// Retire begins the age of the sandbox in which dir lies: its owner was let go of.
func (c *Collector) Retire(dir string) {
	inside := c.sandboxes.Outermost(dir)
	if inside == "" {
		return
	}
	c.retiring[inside] = true
	c.dating.Do("", func() {
		if err := c.sandboxes.date(inside); err != nil {
			c.log.Warn("sandbox is not dated, and may be removed early", "directory", inside, "err", err)
		}
		c.loop.Post(func() { delete(c.retiring, inside) })
	})
}
