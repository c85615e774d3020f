package loop

import (
	"context"
	"sync"
	"time"

	"muster/isolate/fair"
)

// Pool runs a limited number of jobs concurrently and shares its slots fairly among job owners. Each job has its own
// goroutine. Only the event loop may use a Pool.
type Pool struct {
	loop     *Loop
	slots    *fair.Slots
	patience time.Duration
	idle     func()
}

// NewPool returns a pool with the given number of slots. A job that runs longer than slotTimeout continues but releases
// its slot, because it may be hanging. 0 means no timeout. idle, if not nil, is called when the pool has no jobs left.
func (l *Loop) NewPool(slots int, patience time.Duration, idle func()) *Pool {
	return &Pool{loop: l, slots: fair.NewSlots(slots), patience: patience, idle: idle}
}

// Do queues job until a slot is free for its owner. One owner's jobs start in order. Do never blocks.
func (p *Pool) Do(of string, job func()) {
	p.slots.Ask(of, func() bool {
		p.run(of, job)
		return true
	})
}

// DoUntil is like Do, but runs job without waiting for a slot once ctx is canceled. The job must then return
// immediately.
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
