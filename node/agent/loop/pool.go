package loop

import (
	"context"
	"sync"
	"time"

	"muster/isolate/fair"
)

// Pool runs jobs, so many at a time and fairly among their owners, each in its own goroutine. It belongs to
// its loop's goroutine; a job's end comes back as an input.
type Pool struct {
	loop     *Loop
	slots    *fair.Slots
	patience time.Duration
	idle     func()
}

// NewPool returns a pool of so many slots. A job that goes on gives up its slot after patience: it may hang;
// 0 is never. idle is called when there is nothing left to do; nil: nobody cares.
func (l *Loop) NewPool(slots int, patience time.Duration, idle func()) *Pool {
	return &Pool{loop: l, slots: fair.NewSlots(slots), patience: patience, idle: idle}
}

// Do runs job when a slot is free for its owner, whose jobs begin in order. It never waits.
func (p *Pool) Do(of string, job func()) {
	p.slots.Ask(of, func() bool {
		p.run(of, job)
		return true
	})
}

// DoUntil is Do for a job that ends at once when ctx has: to be told so it waits for no slot.
func (p *Pool) DoUntil(ctx context.Context, of string, job func()) {
	once := sync.OnceFunc(job)
	stop := context.AfterFunc(ctx, once)
	p.Do(of, func() {
		stop()
		once()
	})
}

func (p *Pool) run(of string, job func()) {
	leave := sync.OnceFunc(func() { p.loop.Post(func() { p.done(of) }) })
	p.loop.Spawn(func() {
		if p.patience > 0 {
			defer time.AfterFunc(p.patience, leave).Stop()
		}
		job()
		leave()
	})
}

func (p *Pool) done(of string) {
	if p.slots.Free(of); p.slots.Idle() && p.idle != nil {
		p.idle()
	}
}
