package mover

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/protection"
	"muster/node/volumes/wire"
)

// Config configures a Worker. All fields are required.
type Config struct {
	// Do runs f on the scheduler, and returns when its changes are committed.
	Do func(ctx context.Context, f func(*services.Scheduler, time.Time) error) error
	// Peer returns the peer ID of an agent's node, or of this node if agent is empty.
	Peer func(agent string) string
	Dial func(ctx context.Context, peer string) (net.Conn, error)
	Term func() uint64
	// Secret returns a cluster secret, if the service may use it.
	Secret func(name, service, role string) ([]byte, error)
	Log    *slog.Logger
}

// Worker is safe for concurrent use. It has no goroutine while there is nothing to do.
type Worker struct {
	cfg      Config
	sequence atomic.Uint64
	wake     chan struct{}

	passQueues sync.Map // a semaphore for each passQueue

	mu      sync.Mutex
	term    *feature.Term // the latest leadership
	running bool
	jobs    map[string]*job   // by move ID, by backupKey, or by a standby copy's instance ID
	passes  []protection.Pass // as last read
	stats   Stats
}

// Stats counts the moves and backups that the leader knows.
type Stats struct{ Moving, MovesFailing, Retained, BackupsFailing int }

// job is one attempt at a move, one scheduled backup, or the passes of a standby copy.
type job struct {
	attempt int
	cancel  context.CancelFunc
	done    chan struct{}
	changed chan struct{} // signaled when the scheduler's state may have changed; capacity 1
	uploads chan io.ReadCloser

	passRequests chan chan<- error // each receives the result of an immediate pass
	adopted      chan struct{}     // closed by adoptPass

	awaitsUpload atomic.Bool
	copyComplete atomic.Bool // the standby copy has had its first pass
	progress     atomic.Pointer[wire.Progress]
}

func (j *job) setProgress(p wire.Progress) { j.progress.Store(&p) }

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// New returns a Worker. It starts nothing.
func New(cfg Config) *Worker {
	return &Worker{cfg: cfg, wake: make(chan struct{}, 1), jobs: map[string]*job{}}
}

// Wake makes the Worker read the scheduler's moves and backups. It does not block.
func (w *Worker) Wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if signal(w.wake); !w.running {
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
func (w *Worker) Lead(term *feature.Term) {
	w.mu.Lock()
	defer w.mu.Unlock()
	// A Wake at the end of the previous term may have set running without starting a goroutine.
	w.term, w.running, w.stats = term, false, Stats{}
	w.passQueues.Clear()
}

// Progress returns the progress of a move or a standby copy, and whether it is waiting for Upload.
func (w *Worker) Progress(move string) (p wire.Progress, awaitsUpload bool) {
	j := w.job(move)
	if j == nil {
		return p, false
	}
	return *j.progress.Load(), j.awaitsUpload.Load()
}

func (w *Worker) job(key string) *job {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.jobs[key]
}

// run starts and stops jobs until there are none left.
func (w *Worker) run(ctx context.Context) {
	for running := true; running; {
		select {
		case <-ctx.Done():
		case <-w.wake:
			if err := w.update(ctx); err != nil && sleep(ctx, time.Second) == nil {
				signal(w.wake)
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

func (w *Worker) update(ctx context.Context) error {
	var moves []protection.Move
	var backups []services.BackupStatus
	var failing int
	var passes []protection.Pass
	var searches []protection.BackupSearch
	var arrangements []protection.Arrangement
	var unlisted []placement.Node
	w.stopJobs(func(_ string, j *job) bool { return j.finished() }) // before the read, which then includes their results
	if err := w.cfg.Do(ctx, func(s *services.Scheduler, now time.Time) error {
		moves, searches, passes, arrangements = s.Moves(), s.BackupSearches(), s.Passes(), s.Arrangements(now)
		backups, failing = s.RunnableBackups()
		unlisted = s.AwaitedCopyLists()
		return nil
	}); err != nil {
		return err
	}
	attempts, work := map[string]int{}, map[string]func(context.Context, *job){}
	for _, m := range moves {
		if m.Active() && m.Phase != protection.Reserving {
			attempts[m.ID], work[m.ID] = m.Attempt, func(ctx context.Context, j *job) { w.runMove(ctx, j, m.ID) }
			w.adoptPass(m)
		}
	}
	for _, b := range backups {
		work[backupKey(b)] = func(ctx context.Context, _ *job) { w.runBackup(ctx, b) }
	}
	for _, p := range passes {
		attempts[p.Copy.Instance] = int(p.Interval.Seconds()) // a new interval restarts the job
		work[p.Copy.Instance] = func(ctx context.Context, j *job) { w.runStandby(ctx, j, p) }
	}
	for _, a := range arrangements {
		work[arrangementKey(a)] = func(ctx context.Context, _ *job) { w.runArrangement(ctx, a) }
	}
	for _, n := range unlisted {
		work["list "+n.Agent] = func(ctx context.Context, _ *job) { w.runListing(ctx, n) }
	}
	for _, s := range searches {
		work[fmt.Sprint(s.Service, s.Backup)] = func(ctx context.Context, _ *job) { w.runSearch(ctx, s) }
	}
	w.stopJobs(func(key string, j *job) bool { return work[key] == nil || attempts[key] != j.attempt })
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stats, w.passes = statsOf(moves, failing), passes
	for key, run := range work {
		if w.jobs[key] == nil {
			w.jobs[key] = w.startJob(ctx, attempts[key], run)
		}
		signal(w.jobs[key].changed)
	}
	return nil
}

func backupKey(b services.BackupStatus) string { return fmt.Sprint(b.Service, " ", b.Index) }

func statsOf(moves []protection.Move, failingBackups int) Stats {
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

func (w *Worker) startJob(ctx context.Context, attempt int, run func(context.Context, *job)) *job {
	j := &job{
		attempt: attempt, done: make(chan struct{}), changed: make(chan struct{}, 1), uploads: make(chan io.ReadCloser),
		passRequests: make(chan chan<- error), adopted: make(chan struct{}),
	}
	j.setProgress(wire.Progress{})
	ctx, j.cancel = context.WithCancel(ctx)
	go func() {
		run(ctx, j)
		close(j.done)
		signal(w.wake)
	}()
	return j
}

func (j *job) finished() bool {
	select {
	case <-j.done:
		return true
	default:
		return false
	}
}

// stopJobs stops and removes the matching jobs.
func (w *Worker) stopJobs(matches func(key string, j *job) bool) {
	var stopped []*job
	w.mu.Lock()
	for key, j := range w.jobs {
		if matches(key, j) {
			j.cancel()
			stopped = append(stopped, j)
			delete(w.jobs, key)
		}
	}
	w.mu.Unlock()
	for _, j := range stopped {
		<-j.done
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}
