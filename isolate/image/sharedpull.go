package image

import (
	"context"
	"errors"
	"sync"
)

// flights deduplicates concurrent pulls. Callers that pass the same key share one pull, which is canceled when the last
// caller stops waiting.
type flights struct {
	mu   sync.Mutex
	runs map[string]*flight
}

type flight struct {
	done    chan struct{}
	err     error
	cancel  context.CancelCauseFunc
	waiting map[*func(string)]func(string) // progress callback of each waiter
}

var errNoWaiters = errors.New("no task is waiting for the image any more")

// join runs the function do and waits for its result. If a call with the same key is already running, join waits for
// that call instead.
func (f *flights) join(ctx context.Context, key string, tell func(string), do func(context.Context, func(string)) error) error {
	f.mu.Lock()
	run := f.runs[key]
	if run == nil {
		run = f.start(key, do)
	}
	seat := new(func(string))
	run.waiting[seat] = tell
	f.mu.Unlock()
	select {
	case <-run.done:
		return run.err
	case <-ctx.Done():
	}
	f.mu.Lock()
	delete(run.waiting, seat)
	if len(run.waiting) == 0 {
		run.cancel(errNoWaiters)
		if f.runs[key] == run {
			delete(f.runs, key) // later callers start a new pull
		}
	}
	f.mu.Unlock()
	return context.Cause(ctx)
}

// start starts a new shared call of the function do. The caller must hold mu.
func (f *flights) start(key string, do func(context.Context, func(string)) error) *flight {
	ctx, cancel := context.WithCancelCause(context.Background())
	run := &flight{done: make(chan struct{}), cancel: cancel, waiting: map[*func(string)]func(string){}}
	if f.runs == nil {
		f.runs = map[string]*flight{}
	}
	f.runs[key] = run
	go func() {
		err := do(ctx, func(line string) { f.broadcast(run, line) })
		f.mu.Lock()
		run.err = err
		if f.runs[key] == run {
			delete(f.runs, key)
		}
		f.mu.Unlock()
		cancel(nil)
		close(run.done)
	}()
	return run
}

func (f *flights) broadcast(run *flight, line string) {
	f.mu.Lock()
	var all []func(string)
	for _, tell := range run.waiting {
		if tell != nil {
			all = append(all, tell)
		}
	}
	f.mu.Unlock()
	for _, tell := range all {
		tell(line)
	}
}

// keyedMutex is a set of mutexes, one for each key.
type keyedMutex struct {
	mu   sync.Mutex
	held map[string]*keyedMutexEntry
}

type keyedMutexEntry struct {
	free  chan struct{} // holds a token while the mutex is unlocked
	users int
}

// lock locks the mutex for key and returns a function that unlocks it.
func (k *keyedMutex) lock(ctx context.Context, key string) (unlock func(), err error) {
	k.mu.Lock()
	s := k.held[key]
	if s == nil {
		s = &keyedMutexEntry{free: make(chan struct{}, 1)}
		s.free <- struct{}{}
		if k.held == nil {
			k.held = map[string]*keyedMutexEntry{}
		}
		k.held[key] = s
	}
	s.users++
	k.mu.Unlock()
	leave := func() {
		k.mu.Lock()
		if s.users--; s.users == 0 {
			delete(k.held, key)
		}
		k.mu.Unlock()
	}
	select {
	case <-s.free:
		return func() { s.free <- struct{}{}; leave() }, nil
	case <-ctx.Done():
		leave()
		return nil, context.Cause(ctx)
	}
}
