package problemapi

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"muster/node/feature"
	"muster/node/problems"
)

const (
	idleInterval  = 30 * time.Second // between evaluations that no reader has requested
	sourceTimeout = 2 * time.Second
	pollWait      = time.Second     // how long a reader waits for node reports
	readWait      = 3 * time.Second // how long a reader waits for an evaluation before it gets the previous one
	refreshWait   = 15 * time.Second
)

// During a rollout in a large cluster, an evaluation visits every waiting instance, and can take seconds. Readers then
// get the previous result sooner, and may cause fewer evaluations.
const (
	largeCluster     = 200                    // nodes
	largePollWait    = 200 * time.Millisecond // a round of polls covers only some nodes anyway
	largeReadWait    = 500 * time.Millisecond
	maxResultAge     = 10 * time.Second
	maxResultAgeEach = 30 * time.Millisecond // per node, if that is longer
)

// Source replaces its parts of a snapshot, or leaves them unchanged if it fails. It must not modify the slices and maps
// that are already there, because readers share them.
type Source func(context.Context, *problems.Snapshot) error

// Config connects a Monitor to the daemon. All fields are required.
type Config struct {
	Sources   map[string]Source                   // by the name of what they read; called only on the leader
	Members   func() problems.Cluster             // the cluster as this node sees it
	Report    func(refresh bool) problems.Report  // this node's report
	Filter    func(*http.Request) problems.Filter // what a client may see
	Client    feature.Client
	HasLeader func() bool
}

// Monitor is the feature.Feature that serves the list of problems.
type Monitor struct {
	cfg     Config
	current atomic.Pointer[term] // nil unless this node is the leader
}

// New returns a Monitor.
func New(cfg Config) *Monitor { return &Monitor{cfg: cfg} }

// Members returns the cluster as this node sees it now, without the facts that only the leader's sources have. On the
// leader, it includes the nodes' last reports.
func (m *Monitor) Members() problems.Cluster {
	c := m.cfg.Members()
	if t := m.current.Load(); t != nil {
		if latest := t.latest.Load(); latest != nil {
			c.Reports = latest.Reports
		}
	}
	return c
}

// Lead implements feature.Feature.
func (m *Monitor) Lead(t *feature.Term) { m.startTerm(t.Go) }

// Gauges implements feature.Feature. It reports nothing, because the metrics have labels; see Collect.
func (*Monitor) Gauges(func(string, float64)) {}

func (m *Monitor) startTerm(start func(func(context.Context))) {
	t := &term{sources: m.cfg.Sources, requests: make(requests)}
	t.poller = &poller{get: m.getFromPeer, requests: make(requests), latest: t.latest.Load}
	m.current.Store(t)
	start(t.poller.run)
	start(func(ctx context.Context) {
		defer m.current.Store(nil)
		t.run(ctx)
	})
}

// result is one evaluation. It is immutable.
type result struct {
	problems.Snapshot
	problems, unconfirmed []problems.Problem
}

// term is the state of one leadership.
type term struct {
	sources  map[string]Source
	poller   *poller
	requests requests
	tracker  problems.Tracker // owned by run
	latest   atomic.Pointer[result]
}

// Current returns all problems and unconfirmed conditions, which the caller must not modify.
// It works only on the leader.
func (m *Monitor) Current(ctx context.Context) (current, unconfirmed []problems.Problem, err error) {
	latest, err := m.read(ctx, false)
	if err != nil {
		return nil, nil, err
	}
	return latest.problems, latest.unconfirmed, nil
}

// read returns a recent evaluation.
func (m *Monitor) read(ctx context.Context, refresh bool) (*result, error) {
	t := m.current.Load()
	if t == nil {
		return nil, feature.ErrNotLeading
	}
	if refresh || t.latest.Load() == nil { // the poller needs the current nodes
		t.requests.send(ctx, readWait, refresh)
	}
	forPolls, forEvaluation := pollWait, readWait
	if refresh {
		forPolls = refreshWait
	} else if t.countNodes() > largeCluster {
		forPolls = largePollWait
		forEvaluation = largeReadWait
	}
	t.poller.requests.send(ctx, forPolls, refresh)
	t.requests.send(ctx, forEvaluation, refresh)
	if r := t.latest.Load(); r != nil {
		return r, nil
	}
	return nil, feature.Errorf(http.StatusServiceUnavailable, "the leader has not checked the cluster yet")
}

// run evaluates the rules on request, and periodically so that problems have a start time. The pauses grow with the
// cost, so that evaluations take about 2 % of the time while there are readers, and 0.1 % otherwise.
func (t *term) run(ctx context.Context) {
	var began time.Time
	var took time.Duration
	timer := time.NewTimer(time.Second)
	defer timer.Stop()
	evaluate := func() {
		began = time.Now()
		t.evaluate(ctx)
		took = time.Since(began)
		timer.Reset(min(max(1000*took, idleInterval), 4*idleInterval))
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			evaluate()
		case r := <-t.requests:
			maxAge := max(maxResultAge, time.Duration(t.countNodes())*maxResultAgeEach)
			outdated := time.Since(began) >= min(max(50*took, time.Second), maxAge)
			if outdated || (r.refresh && !r.sent.Before(began)) {
				evaluate()
			}
			close(r.done)
		}
	}
}

// countNodes returns the number of nodes in the last evaluation.
func (t *term) countNodes() int {
	if r := t.latest.Load(); r != nil {
		return len(r.Nodes)
	}
	return 0
}

func (t *term) evaluate(ctx context.Context) {
	var s problems.Snapshot
	if previous := t.latest.Load(); previous != nil {
		s = previous.Snapshot // a source that fails must not resolve its problems
	}
	s.Unchecked = map[string]string{}
	for name, observe := range t.sources {
		ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
		if err := observe(ctx, &s); err != nil {
			s.Unchecked[name] = err.Error()
		}
		cancel()
	}
	t.poller.observe(&s)
	s.Time = time.Now()
	t.latest.Store(&result{s, t.tracker.Update(&s), t.tracker.Unconfirmed()})
}

// requests wakes a loop on behalf of readers.
type requests chan request

type request struct {
	refresh bool // work that began before sent does not count
	sent    time.Time
	done    chan struct{}
}

// send waits for a limited time until the loop has handled a request.
func (c requests) send(ctx context.Context, wait time.Duration, refresh bool) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	r := request{refresh, time.Now(), make(chan struct{})}
	select {
	case c <- r:
	case <-ctx.Done():
	}
	select {
	case <-r.done:
	case <-ctx.Done():
	}
}
