package feature

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"muster/offers/registry"
)

// Log is the replicated log, with the state that results from it.
type Log interface {
	Read(func(*registry.State))
	// Propose never blocks. It calls done exactly once, from another goroutine.
	Propose(op *registry.Op, done func(error))
}

// Terms is the sequence of one node's leaderships.
type Terms struct {
	log     Log
	measure func(took time.Duration, err error)
	current atomic.Pointer[Term]

	encrypted encryptedTables

	pending  atomic.Int64
	progress atomic.Pointer[time.Time] // when a write last finished, or began while none was pending
}

// NewTerms returns the Terms of a node that does not lead yet. It calls measure after each write.
func NewTerms(log Log, measure func(took time.Duration, err error)) *Terms {
	ts := &Terms{log: log, measure: measure}
	ts.current.Store(&Term{terms: ts, ended: true})
	ts.progress.Store(new(time.Now()))
	return ts
}

// Current returns the running term. On a node that does not lead, it returns a term that has ended.
func (ts *Terms) Current() *Term { return ts.current.Load() }

// Read calls f with this node's copy of the replicated state, which f must not change or retain.
func (ts *Terms) Read(f func(*registry.State)) { ts.log.Read(f) }

// Backlog returns the number of pending writes, and for how long none of them has finished.
func (ts *Terms) Backlog() (pending int, stalled time.Duration) {
	if pending = int(ts.pending.Load()); pending > 0 {
		stalled = time.Since(*ts.progress.Load())
	}
	return pending, stalled
}

// Begin starts a term in which the features lead. The caller must call end, which waits for the term's goroutines,
// before the Log can accept proposals for a later term.
func (ts *Terms) Begin(ctx context.Context, number uint64, features ...Feature) (t *Term, end func()) {
	ctx, cancel := context.WithCancel(ctx)
	prepared := make(chan struct{})
	var running sync.WaitGroup
	t = &Term{Number: number, terms: ts}
	t.start = func(run func(context.Context)) { running.Go(func() { <-prepared; run(ctx) }) }
	for _, f := range features {
		f.Lead(t)
	}
	none := ts.current.Swap(t)
	close(prepared)
	return t, func() {
		ts.current.Store(none)
		cancel()
		t.mu.Lock()
		t.ended = true
		t.mu.Unlock()
		running.Wait()
	}
}

// Term is one leadership. It is the only way to write to the replicated state. Writes fail once it has ended, so a slow
// request cannot store an outdated decision when the node leads again.
type Term struct {
	Number uint64 // the Raft term

	terms *Terms
	start func(run func(context.Context))

	observersMu sync.Mutex // a feature that is prepared can write while later ones are still registering
	observers   []func(*registry.Op)

	mu    sync.RWMutex // held for reading while a proposal is submitted or a goroutine is started
	ended bool
}

// Current returns t. A Table that is bound to t therefore never writes in a later term.
func (t *Term) Current() *Term { return t }

// Ended reports whether the term is over.
func (t *Term) Ended() bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.ended
}

// Read is Terms.Read. It also works after the term has ended.
func (t *Term) Read(f func(*registry.State)) { t.terms.Read(f) }

// UpgradeFinished is registry.State.UpgradeFinished for the replicated state.
func (t *Term) UpgradeFinished() (finished bool) {
	t.Read(func(s *registry.State) { finished = s.UpgradeFinished() })
	return finished
}

// Go calls run in a goroutine once every feature is prepared. The end of the term cancels its context and waits for it.
// After that, Go does nothing.
func (t *Term) Go(run func(context.Context)) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if !t.ended {
		t.start(run)
	}
}

// OnCommit registers a function that sees each committed operation before its writer does. The function must not block.
// Only Feature.Lead may call OnCommit.
func (t *Term) OnCommit(observe func(*registry.Op)) {
	t.observersMu.Lock()
	defer t.observersMu.Unlock()
	t.observers = append(t.observers, observe)
}

// Commit replicates and applies an operation, unless ctx is already canceled.
//
// A proposal cannot be withdrawn, so Commit waits for the outcome even if ctx is canceled later. Otherwise the next
// change would be checked against a state that lacks this one. A leader that loses its quorum fails pending proposals.
func (t *Term) Commit(ctx context.Context, op *registry.Op) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	result := make(chan error, 1)
	t.Propose(op, func(err error) { result <- err })
	return <-result
}

// Propose is Commit for event loops, which cannot wait. It calls done from another goroutine; done must not block.
func (t *Term) Propose(op *registry.Op, done func(error)) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if t.ended {
		go done(ErrNotLeading)
		return
	}
	ts, began := t.terms, time.Now()
	if ts.pending.Load() == 0 {
		ts.progress.Store(&began)
	}
	ts.pending.Add(1)
	ts.log.Propose(op, func(err error) {
		ts.progress.Store(new(time.Now()))
		ts.pending.Add(-1)
		ts.measure(time.Since(began), err)
		if err == nil {
			t.observersMu.Lock()
			observers := t.observers
			t.observersMu.Unlock()
			for _, observe := range observers {
				observe(op)
			}
		}
		done(err)
	})
}
