package projectapi

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/node/frameworks/projects"
	"muster/offers/registry"
)

const (
	// A project advances after each commit, but leaves the schedulers at least this pause, and most of their time.
	minPause    = 20 * time.Millisecond
	pauseFactor = 4

	// Without commits, it advances at these intervals, because its deadlines pass.
	busyInterval = 200 * time.Millisecond
	idleInterval = 2 * time.Second
	busyPeriod   = time.Minute // after the last change

	retryDelay = time.Second
)

// leader holds the projects during one term.
type leader struct {
	*Feature
	term  *feature.Term
	table *feature.Table[[]byte]
	ended chan struct{} // closed with the term

	mu      sync.Mutex // never held while another lock is taken
	entries map[string]*entry
	driven  map[*entry]bool // those that have a goroutine
}

// entry is one project.
type entry struct {
	name string
	wake chan struct{}
	view atomic.Pointer[view]

	// mu is held from an observation until the resulting work is done, so that a request never decides on a state that
	// lacks some of that work.
	mu        sync.Mutex
	project   *projects.Project // nil if it must be loaded
	isDropped bool              // it is no longer in leader.entries
}

// view is what readers see of a project. It is never modified.
type view struct {
	status    *projects.Status
	retained  projects.Retained
	loadError error
	replaced  chan struct{} // closed when there is a newer view
}

func newLeader(f *Feature, term *feature.Term) *leader {
	l := &leader{
		Feature: f, term: term, table: feature.NewTable[[]byte](term, projects.Store),
		entries: map[string]*entry{}, driven: map[*entry]bool{}, ended: make(chan struct{}),
	}
	var stored map[string][]byte
	term.Read(func(s *registry.State) { stored = s.Entries(projects.Store) })
	for name, entries := range projects.Split(stored) {
		e := l.entry(name)
		if err := e.load(entries); err != nil {
			f.cfg.Log.Error("failed to load project", "project", name, "err", err)
			continue
		}
		l.ensureDriven(e)
	}
	term.OnCommit(func(*registry.Op) { l.wakeAll() })
	term.Go(func(ctx context.Context) {
		<-ctx.Done()
		close(l.ended)
	})
	return l
}

func (l *leader) wakeAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for e := range l.driven {
		backoff.Wake(e.wake)
	}
}

func (l *leader) entry(name string) *entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.entries[name] == nil {
		l.entries[name] = &entry{name: name, wake: make(chan struct{}, 1)}
	}
	return l.entries[name]
}

// view returns nil for a project without a record.
func (l *leader) view(name string) *view {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e := l.entries[name]; e != nil {
		return e.view.Load()
	}
	return nil
}

// views returns the projects that have records, sorted by name.
func (l *leader) views() (all []*view) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(l.entries)) {
		if v := l.entries[name].view.Load(); v != nil {
			all = append(all, v)
		}
	}
	return all
}

func (e *entry) load(stored map[string][]byte) (err error) {
	e.project, err = projects.Load(e.name, stored)
	if err != nil {
		status := &projects.Status{Name: e.name, Releases: []projects.Release{}, Problem: err.Error()}
		e.replaceView(&view{status: status, loadError: err})
		return err
	}
	e.publish(true)
	return nil
}

// publish shows the project to readers. What it retains changes only with its writes.
func (e *entry) publish(hasWritten bool) {
	if !e.project.IsStored() {
		e.replaceView(nil)
		return
	}
	next := &view{status: e.project.Status(time.Now())}
	if old := e.view.Load(); old != nil && !hasWritten {
		next.retained = old.retained
	} else {
		next.retained = e.project.Retained()
	}
	e.replaceView(next)
}

func (e *entry) replaceView(next *view) {
	if next != nil {
		next.replaced = make(chan struct{})
	}
	if old := e.view.Swap(next); old != nil {
		close(old.replaced)
	}
}

// access runs f with exclusive access to a project and with the state of its group, and stores f's changes unless it
// fails. The project is empty if it has no record.
func (l *leader) access(ctx context.Context, name string, f func(*projects.Project, projects.Cluster) error) error {
	e := l.entry(name)
	e.mu.Lock()
	if e.isDropped {
		e.mu.Unlock()
		return l.access(ctx, name, f)
	}
	defer e.mu.Unlock()
	defer l.dropIfUnstored(e)

	c, err := l.prepare(ctx, e)
	if err != nil {
		return err
	}
	if err := f(e.project, c); err != nil {
		return err
	}
	if err := l.store(ctx, e); err != nil {
		return err
	}
	l.ensureDriven(e)
	return nil
}

// prepare loads a project if necessary, and observes its group. e.mu must be held.
func (l *leader) prepare(ctx context.Context, e *entry) (projects.Cluster, error) {
	if e.project == nil {
		var stored map[string][]byte
		l.term.Read(func(s *registry.State) { stored = s.EntriesWithPrefix(projects.Store, projects.KeyPrefix(e.name)) })
		if err := e.load(stored); err != nil {
			return projects.Cluster{}, err
		}
	}
	return l.observe(ctx, e.name, e.project.Affected())
}

// store commits a project's changes, and publishes them. e.mu must be held.
func (l *leader) store(ctx context.Context, e *entry) error {
	writes := e.project.TakeWrites()
	if len(writes) > 0 {
		err := l.table.Update(context.WithoutCancel(ctx), func(tx *feature.Tx[[]byte]) error {
			for key, value := range writes {
				if value == nil {
					tx.Delete(key)
				} else {
					tx.Put(key, value)
				}
			}
			return nil
		})
		if err != nil {
			e.project = nil
			err = fmt.Errorf("store the project %s: %w", e.name, err)
			return feature.WithDefaultStatus(err, http.StatusServiceUnavailable)
		}
	}
	e.publish(len(writes) > 0)
	return nil
}

// dropIfUnstored keeps requests for arbitrary names from using memory. e.mu must be held.
func (l *leader) dropIfUnstored(e *entry) {
	if e.view.Load() != nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	e.isDropped = true
	delete(l.entries, e.name)
}

// deleteIfEmpty deletes the record of a project whose services and jobs have all been deleted by other commands.
func (l *leader) deleteIfEmpty(ctx context.Context, name string) (isDeleted bool, err error) {
	err = l.access(ctx, name, func(p *projects.Project, c projects.Cluster) error {
		isDeleted = p.DeleteIfEmpty(c)
		return nil
	})
	return isDeleted, err
}

// ensureDriven starts the goroutine of a project that has work to do. e.mu must be held, unless e is new.
func (l *leader) ensureDriven(e *entry) {
	if !e.project.NeedsAdvance() {
		return
	}
	l.mu.Lock()
	isDriven := l.driven[e]
	l.driven[e] = true
	l.mu.Unlock()

	backoff.Wake(e.wake)
	if !isDriven {
		l.term.Go(func(ctx context.Context) { l.drive(ctx, e) })
	}
}

// drive advances a project until it has no more work, or the term ends.
func (l *leader) drive(ctx context.Context, e *entry) {
	lastWork := time.Now()
	for ctx.Err() == nil {
		began := time.Now()
		hasWorked, isFinished, err := l.advance(ctx, e)
		switch {
		case isFinished:
			return
		case err != nil && ctx.Err() == nil:
			l.cfg.Log.Warn("failed to advance project", "project", e.name, "err", err)
			backoff.Sleep(ctx, retryDelay)
			continue
		case hasWorked:
			lastWork = time.Now()
			continue
		}

		backoff.Sleep(ctx, max(minPause, pauseFactor*time.Since(began)))
		interval := busyInterval
		if time.Since(lastWork) > busyPeriod {
			interval = idleInterval
		}
		select {
		case <-ctx.Done():
		case <-e.wake:
		case <-time.After(interval):
		}
	}
}

// advance observes a project's group, stores the resulting decisions, and then executes them.
func (l *leader) advance(ctx context.Context, e *entry) (hasWorked, isFinished bool, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	defer func() {
		if p := recover(); p != nil { // one project must not stop the daemon
			e.project = nil
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	if e.isDropped || (e.project != nil && !e.project.NeedsAdvance()) {
		l.stopDriving(e)
		return false, true, nil
	}

	c, err := l.prepare(ctx, e)
	if err != nil {
		return false, false, err
	}
	due := e.project.Advance(time.Now(), c)
	if err := l.store(ctx, e); err != nil {
		return false, false, err
	}

	// Finish is stored with the next decisions. Until then, a new leader would only repeat the work.
	for _, w := range due {
		warnings, err := l.execute(ctx, w)
		if isRejection(err) {
			e.project.Reject(w, describe(err))
			break
		}
		if err != nil {
			return false, false, err
		}
		e.project.Finish(w, warnings)
	}
	return len(due) > 0, false, nil
}

// stopDriving must be called with e.mu held.
func (l *leader) stopDriving(e *entry) {
	if !e.isDropped {
		l.dropIfUnstored(e)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.driven, e)
}
