package metrics

import (
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

// Set is a collection of named metrics. Names are paths as in Mesos, such as "master/tasks_running". A Set is safe for
// concurrent use. Declaring the same name twice is a programming error and panics.
//
//	set.Gauge("slave/tasks_running", func() float64 { … })
//	failed := set.Counter("slave/tasks_failed")
//	store := set.Timer("registrar/state_store")
type Set struct {
	mu       sync.Mutex
	gauges   map[string]func() float64
	counters map[string]*Counter
	timers   map[string]*Timer
	groups   []func(emit Emit)
	prom     *prometheus.Registry
	rules    func() []rule // returns the renaming rules, which are compiled at the first scrape
}

// Emit is the callback with which a group of gauges reports the value of each metric.
type Emit = func(name string, value float64)

// New returns an empty Set. Its Prometheus output also includes the Go runtime and process metrics.
func New() *Set {
	s := &Set{
		gauges:   map[string]func() float64{},
		counters: map[string]*Counter{},
		timers:   map[string]*Timer{},
		prom:     prometheus.NewRegistry(),
		rules:    sync.OnceValue(newRules),
	}
	s.prom.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return s
}

// Gauge declares a gauge whose value is computed by the function read whenever the metrics are requested. The function
// may be called from any goroutine and must not block.
func (s *Set) Gauge(name string, read func() float64) {
	s.declare(name, func() { s.gauges[name] = read })
}

// Gauges declares a group of gauges. Use it for values that must come from one consistent state, or whose names are not
// known in advance, such as per-role metrics.
func (s *Set) Gauges(read func(emit Emit)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.groups = append(s.groups, read)
}

// Counter declares a monotonically increasing event counter.
func (s *Set) Counter(name string) *Counter {
	c := &Counter{}
	s.declare(name, func() { s.counters[name] = c })
	return c
}

// Timer declares a metric that records the durations of an operation.
func (s *Set) Timer(name string) *Timer {
	t := &Timer{}
	s.declare(name, func() { s.timers[name] = t })
	return t
}

// Register adds a Prometheus collector, which can define its own labels. Its metrics do not appear in Snapshot. Their
// names should start with "muster_".
func (s *Set) Register(c prometheus.Collector) error {
	if err := s.prom.Register(c); err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}
	return nil
}

// Snapshot returns all metrics by name, in Mesos's format. For a timer named t, the key t_ms holds the latest duration.
// The keys t_ms/count, t_ms/min, t_ms/max and t_ms/p50 to t_ms/p9999 hold its statistics. Durations are in
// milliseconds.
func (s *Set) Snapshot() map[string]float64 {
	values := map[string]float64{}
	v := s.view()
	v.emitGauges(func(name string, value float64) { values[name] = value })
	for name, c := range v.counters {
		values[name] = float64(c.Value())
	}
	for name, t := range v.timers {
		t.stats().snapshot(name+"_ms", values)
	}
	return values
}

func (s *Set) declare(name string, put func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, gauge := s.gauges[name]
	if gauge || s.counters[name] != nil || s.timers[name] != nil {
		panic("metric declared twice: " + name)
	}
	put()
}

// view is a copy of a Set's declarations, so that values can be read without holding the lock.
type view struct {
	gauges   map[string]func() float64
	counters map[string]*Counter
	timers   map[string]*Timer
	groups   []func(emit Emit)
}

func (s *Set) view() view {
	s.mu.Lock()
	defer s.mu.Unlock()
	return view{maps.Clone(s.gauges), maps.Clone(s.counters), maps.Clone(s.timers), s.groups[:len(s.groups):len(s.groups)]}
}

func (v view) emitGauges(emit Emit) {
	for name, read := range v.gauges {
		emit(name, read())
	}
	for _, read := range v.groups {
		read(emit)
	}
}

// Counter counts events. It is safe for concurrent use.
type Counter struct{ n atomic.Uint64 }

// Inc counts one event.
func (c *Counter) Inc() { c.n.Add(1) }

// Add counts n events.
func (c *Counter) Add(n uint64) { c.n.Add(n) }

// Value returns the number of events so far.
func (c *Counter) Value() uint64 { return c.n.Load() }

// Timer records the recent durations of an operation. It is safe for concurrent use.
type Timer struct {
	mu     sync.Mutex
	count  uint64
	sum    time.Duration
	last   time.Duration
	recent []time.Duration // ring buffer of the last timerSamples durations
	next   int
}

// timerSamples is the number of durations that a Timer retains. This many samples are enough for a meaningful 99.9th
// percentile, and take 8 kB.
const timerSamples = 1024

// Observe records one duration.
func (t *Timer) Observe(d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.count++
	t.sum += d
	t.last = d
	if len(t.recent) < timerSamples {
		t.recent = append(t.recent, d)
		return
	}
	t.recent[t.next] = d
	t.next = (t.next + 1) % timerSamples
}

// Start begins a measurement. The returned function stops it and records the duration.
func (t *Timer) Start() (stop func()) {
	began := time.Now()
	return func() { t.Observe(time.Since(began)) }
}
