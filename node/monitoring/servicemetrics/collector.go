package servicemetrics

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/node/network/ingress/traffic"
)

const (
	pruneInterval = time.Minute
	// taskMemory is how long the version of a task is kept after the task was last seen.
	taskMemory = 10 * time.Minute
	// maxVerdictDelay is the age above which requests do not reach the scheduler, which treats all of them as current.
	maxVerdictDelay = 15 * time.Second
)

// collector adds up the ingress nodes' reports during one term.
type collector struct {
	cfg      Config
	reported chan struct{} // capacity 1; wakes pruneLoop
	targets  stateCache

	mu      sync.Mutex
	nodes   map[string]position // the last accepted report, by peer ID
	tasks   map[taskKey]taskVersion
	history traffic.History
}

type position struct {
	session  string
	sequence uint64
}

type taskKey struct{ service, task string }

type taskVersion struct {
	number int
	seen   time.Time
}

// serviceState is a copy of the scheduler's state of one service. The zero value is a service that does not exist.
type serviceState struct {
	app      *definition.App
	versions map[string]int // see Scheduler.TaskVersions
}

func (s serviceState) hasRoute(route string) bool {
	return s.app != nil && slices.ContainsFunc(s.app.Expose, func(e definition.Expose) bool {
		return e.Listen == 0 && e.Address() == route
	})
}

func (s serviceState) runs(version int) bool {
	return slices.Contains(slices.Collect(maps.Values(s.versions)), version)
}

func newCollector(cfg Config) *collector {
	return &collector{
		cfg: cfg, reported: make(chan struct{}, 1), nodes: map[string]position{}, tasks: map[taskKey]taskVersion{},
	}
}

func readStates(s Scheduler, ids []string) map[string]serviceState {
	states := map[string]serviceState{}
	for _, id := range ids {
		if a := s.App(id); a != nil {
			states[id] = serviceState{a, s.TaskVersions(id)}
		}
	}
	return states
}

// fetchStates returns the state of those of the given services that exist.
func (c *collector) fetchStates(ctx context.Context, ids []string) (map[string]serviceState, error) {
	var states map[string]serviceState
	if err := c.cfg.Do(ctx, func(s Scheduler, _ time.Time) { states = readStates(s, ids) }); err != nil {
		return nil, err
	}
	return states, nil
}

// accept counts a report, unless it has been counted before.
func (c *collector) accept(ctx context.Context, peer string, r traffic.Report) (traffic.Response, error) {
	c.mu.Lock()
	_, known := c.nodes[peer]
	c.mu.Unlock()
	if !known && r.History == nil {
		return traffic.Response{WantHistory: true}, nil
	}

	states, err := c.fetchStates(ctx, servicesIn(r))
	if err != nil {
		return traffic.Response{}, err
	}
	versions, isNew := c.record(time.Now(), peer, r, states)
	backoff.Wake(c.reported)

	if counts := currentTraffic(r, versions); isNew && len(counts) > 0 {
		// After a failure, the scheduler may still get the counts, so they must not be repeated.
		_ = c.cfg.Do(ctx, func(s Scheduler, now time.Time) { s.RecordTraffic(now, counts) })
	}
	return traffic.Response{Versions: versions}, nil
}

func servicesIn(r traffic.Report) []string {
	ids := map[string]bool{}
	for _, e := range r.History {
		ids[e.Service] = true
	}
	for _, batch := range r.Batches {
		for _, row := range batch.Rows {
			ids[row.Service] = true
		}
	}
	return slices.Collect(maps.Keys(ids))
}

// record adds a new report to the history. For any report, it returns traffic.Response.Versions.
func (c *collector) record(
	now time.Time, peer string, r traffic.Report, states map[string]serviceState,
) (versions []int, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, s := range states {
		for task, number := range s.versions {
			c.tasks[taskKey{id, task}] = taskVersion{number, now}
		}
	}

	last, known := c.nodes[peer]
	isNew = !known || r.Session != last.session || r.Sequence > last.sequence
	if isNew {
		c.nodes[peer] = position{r.Session, r.Sequence}
	}
	skew := now.Sub(r.Sent)
	if !known {
		c.restore(now, r.History, skew, states)
	}

	for _, batch := range r.Batches {
		for _, row := range batch.Rows {
			if !states[row.Service].hasRoute(row.Route) {
				versions = append(versions, traffic.Rejected)
				continue
			}
			key := traffic.Key{Service: row.Service, Route: row.Route}
			key.Version = c.tasks[taskKey{row.Service, row.Task}].number
			versions = append(versions, key.Version)
			if isNew {
				c.history.Add(now, traffic.Entry{Key: key, Start: batch.Start.Add(skew), Counts: row.Counts})
			}
		}
	}
	return versions, isNew
}

// restore adds the requests that a node has reported to earlier leaders. It requires c.mu.
func (c *collector) restore(now time.Time, hour []traffic.Entry, skew time.Duration, states map[string]serviceState) {
	for _, e := range hour {
		if e.Version >= 0 && states[e.Service].hasRoute(e.Route) {
			e.Start = e.Start.Add(skew.Round(time.Minute)) // an entry covers a whole minute
			c.history.Restore(now, e)
		}
	}
}

// currentTraffic returns the recent requests that instances have answered or failed.
func currentTraffic(r traffic.Report, versions []int) (counts []services.TaskTraffic) {
	for _, batch := range r.Batches {
		for i, row := range batch.Rows {
			completed := row.Requests() - row.Classes[traffic.Canceled]
			if versions[i] > 0 && completed > 0 && r.Sent.Sub(batch.Start) <= maxVerdictDelay {
				counts = append(counts, services.TaskTraffic{
					Service: row.Service, Task: row.Task, Route: row.Route,
					Requests: int(completed), ServerErrors: int(row.Classes[traffic.ServerError]),
				})
			}
		}
		versions = versions[len(batch.Rows):]
	}
	return counts
}

// pruneLoop calls prune until ctx is done. It has no timer while there is nothing to delete.
func (c *collector) pruneLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.reported:
		}
		if backoff.Sleep(ctx, pruneInterval) && c.prune(ctx) {
			backoff.Wake(c.reported)
		}
	}
}

// prune deletes the series of deleted routes, and those of versions that no longer run and have had no request for an
// hour. It reports whether any data remains.
func (c *collector) prune(ctx context.Context) bool {
	c.mu.Lock()
	ids := c.history.Services()
	c.mu.Unlock()
	slices.Sort(ids)
	states, err := c.fetchStates(ctx, ids)
	if err != nil {
		return true // try again later
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.history.Prune(now, func(key traffic.Key, idle bool) bool {
		if _, fetched := slices.BinarySearch(ids, key.Service); !fetched {
			return false // its first report has just arrived
		}
		s := states[key.Service]
		return !s.hasRoute(key.Route) || (idle && key.Version != 0 && !s.runs(key.Version))
	})
	maps.DeleteFunc(c.tasks, func(_ taskKey, v taskVersion) bool { return now.Sub(v.seen) > taskMemory })
	return len(c.tasks) > 0 || len(c.history.Services()) > 0
}

func (c *collector) deleteService(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.history.Delete(id)
}

func (c *collector) summary(id string) traffic.Summary {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.history.Summary(time.Now(), id)
}

func (c *collector) totals(visible func(service string) bool) map[traffic.Key]traffic.Counts {
	c.mu.Lock()
	defer c.mu.Unlock()
	totals := map[traffic.Key]traffic.Counts{}
	for key, counts := range c.history.Totals() {
		if visible(key.Service) {
			totals[key] = counts
		}
	}
	return totals
}
