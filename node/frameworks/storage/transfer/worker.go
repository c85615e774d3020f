package transfer

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/wire"
)

// Config configures a Worker. All fields are required.
type Config struct {
	// Do runs f on the catalog, and returns when its changes are committed. If ctx is done first, f may still run.
	Do func(ctx context.Context, f func(Catalog, time.Time) error) error
	// Term returns the number of the current term.
	Term func() uint64
	// Secret returns a cluster secret, if the service may use it.
	Secret  func(name, service, role string) ([]byte, error)
	Network Network
	Runtime Runtime
	Log     *slog.Logger
}

// Term is one leadership of this node.
type Term interface {
	// Go runs task concurrently, with a context that is canceled when the term ends. It does nothing after that.
	Go(task func(context.Context))
	Ended() bool
}

// Worker is safe for concurrent use. It runs no task while there is nothing to do.
type Worker struct {
	cfg      Config
	sequence atomic.Uint64
	wake     Signal

	mu      sync.Mutex // never held while a task blocks
	term    Term       // the latest leadership
	running bool
	jobs    map[string]*job // by move ID, by backupKey, or by a standby copy's instance ID
	queues  map[passQueue]*queue
	passes  []protection.Pass // as last read
	stats   Stats
}

// Stats counts the moves and backups that the leader knows.
type Stats struct{ Moving, MovesFailing, Retained, BackupsFailing int }

// New returns a Worker. It starts nothing.
func New(cfg Config) *Worker {
	return &Worker{cfg: cfg, wake: newSignal(), jobs: map[string]*job{}, queues: map[passQueue]*queue{}}
}

// Wake makes the Worker read the catalog's moves and backups. It does not block.
func (w *Worker) Wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wake.notify()
	if !w.running {
		w.running = true
		w.term.Go(w.run)
	}
}

// Stats returns the counts that the Worker last read. They are 0 unless this node leads.
func (w *Worker) Stats() Stats {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.term == nil || w.term.Ended() {
		return Stats{}
	}
	return w.stats
}

// Lead prepares the Worker for a term. It must be called before Wake.
func (w *Worker) Lead(term Term) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.term = term
	w.running = false // a Wake at the end of the previous term may have set it without starting a task
	w.stats = Stats{}
	clear(w.queues)
}

// Progress returns the progress of a move or a standby copy, and whether it is waiting for OfferUpload.
func (w *Worker) Progress(move string) (p wire.Progress, awaitsUpload bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	j := w.jobs[move]
	if j == nil {
		return p, false
	}
	return *j.progress.Load(), j.upload != nil
}

func (w *Worker) job(key string) *job {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.jobs[key]
}

// run starts and stops jobs until there are none left.
func (w *Worker) run(ctx context.Context) {
	for running := true; running; {
		if _, err := w.cfg.Runtime.Wait(ctx, Forever, w.wake); err == nil {
			if err := w.update(ctx); err != nil && w.sleep(ctx, time.Second) == nil {
				w.wake.notify()
			}
		}

		deposed := ctx.Err() != nil
		if deposed {
			w.stopJobs(func(string, *job) bool { return true })
		}
		w.mu.Lock()
		running = !deposed && len(w.jobs)+len(w.wake) > 0
		w.running = running
		w.mu.Unlock()
	}
}

func statsOf(moves []storage.Move, failingBackups int) Stats {
	s := Stats{BackupsFailing: failingBackups}
	for _, m := range moves {
		if m.Active() {
			s.Moving++
		} else if m.Secondary != nil {
			s.Retained++
		}
		if m.Error != "" {
			s.MovesFailing++
		}
	}
	return s
}
