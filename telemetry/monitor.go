package telemetry

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// Config configures a Monitor.
type Config struct {
	Interval   time.Duration // time between polls of all containers, unless they are all idle [1s]
	Window     time.Duration // period over which rates are computed [10s]
	MaxRemoved int           // number of removed containers whose final usage is retained [200]
}

func (c Config) withDefaults() Config {
	if c.Interval <= 0 {
		c.Interval = time.Second
	}
	if c.Window <= 0 {
		c.Window = 10 * time.Second
	}
	if c.MaxRemoved <= 0 {
		c.MaxRemoved = 200
	}
	return c
}

// Monitor polls a Source and keeps a short window of samples per container. Its methods are safe for concurrent use,
// whether or not Run is running.
type Monitor struct {
	cfg Config
	src Source
	log *slog.Logger

	pollMu sync.Mutex // serializes polls
	polled time.Time  // start of the last poll

	mu      sync.Mutex // guards the fields below; never held while the source is sampled
	live    map[string]*window
	gone    map[string]Usage
	order   []string // keys of the gone map, oldest first
	failing bool     // the last poll failed and the error has been logged

	idleAt time.Time     // the first poll from this time on begins the idle state
	idle   chan struct{} // see Idle
}

// NewMonitor returns a Monitor that reads from src. The caller remains responsible for closing src.
func NewMonitor(cfg Config, src Source, log *slog.Logger) *Monitor {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Monitor{cfg: cfg.withDefaults(), src: src, log: log, idle: make(chan struct{}),
		live: map[string]*window{}, gone: map[string]Usage{}}
}

// Source returns the name of the measurement source: "ebpf" or "cgroup".
func (m *Monitor) Source() string { return m.src.Name() }

// Run polls the source until ctx is canceled. It polls less often while all containers are idle, and not at all while
// there are none.
func (m *Monitor) Run(ctx context.Context) error {
	tick := time.NewTicker(m.cfg.Interval)
	defer tick.Stop()
	for ctx.Err() == nil {
		if active := m.Idle(); active != nil {
			tick.Stop()
			m.runIdle(ctx, active)
			tick.Reset(m.cfg.Interval)
			continue
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
			m.poll(0)
		}
	}
	return nil
}

// runIdle polls the source once per window, until the given channel is closed or ctx is canceled. It skips a poll if a
// reader has recently triggered a poll.
func (m *Monitor) runIdle(ctx context.Context, active <-chan struct{}) {
	var due <-chan time.Time
	if !m.empty() {
		due = time.Tick(m.cfg.Window)
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-active:
			return
		case <-due:
			m.poll(m.cfg.Window / 2)
		}
	}
}

// idleCPUs is the CPU usage, in cores, below which a container counts as idle.
const idleCPUs = 0.01

// Idle returns nil if any container was busy during the last window, or if one was added or removed and no poll has
// covered a full interval since. Otherwise it returns a channel that is closed when the idle period ends. The period
// ends when a container is added or removed, or when a poll finds a busy container.
func (m *Monitor) Idle() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.idle
}

// markActive ends the idle state for at least the given time. The caller must hold m.mu.
func (m *Monitor) markActive(d time.Duration) {
	if until := time.Now().Add(d); until.After(m.idleAt) {
		m.idleAt = until
	}
	if m.idle != nil {
		close(m.idle)
		m.idle = nil
	}
}

// refresh polls the source for a reader if the Monitor is idle. Run polls less often while idle, so the reader would
// otherwise get old samples.
func (m *Monitor) refresh() {
	if m.Idle() != nil {
		m.poll(m.cfg.Interval)
	}
}

func (m *Monitor) empty() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.live) == 0
}

// Add starts measuring c. Adding the same ID again discards its previous samples.
func (m *Monitor) Add(c Container) error {
	if err := m.src.Add(c); err != nil {
		return err
	}
	w := &window{added: time.Now()}
	if s, ok := m.readOne(c.ID); ok {
		w.push(s, m.cfg.Window)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.live[c.ID] = w
	if outer := m.live[c.SplitFrom]; outer != nil {
		outer.addPart(c.ID, w)
	}
	delete(m.gone, c.ID)
	m.markActive(m.cfg.Interval)
	return nil
}

// Remove takes a final sample of a container and stops measuring it. Usage continues to return the final sample, with
// Final set, until Config.MaxRemoved more containers have been removed.
func (m *Monitor) Remove(id string) {
	last, ok := m.readOne(id)
	m.src.Remove(id)

	m.mu.Lock()
	defer m.mu.Unlock()
	w := m.live[id]
	if w == nil {
		return
	}
	if ok {
		m.record(w, last)
	}
	if w.partOf != nil {
		w.partOf.removePart(id)
	}
	delete(m.live, id)
	m.markActive(m.cfg.Interval)
	u, ok := w.usage()
	if !ok {
		return
	}
	u.Source, u.Final = m.src.Name(), true
	m.retainFinal(id, u)
}

// Usage returns the usage of a container that is being measured or was removed recently.
func (m *Monitor) Usage(id string) (Usage, bool) {
	m.refresh()
	m.mu.Lock()
	defer m.mu.Unlock()
	if w := m.live[id]; w != nil {
		u, ok := w.usage()
		u.Source = m.src.Name()
		return u, ok
	}
	u, ok := m.gone[id]
	return u, ok
}

// All returns the usage of every container that is currently being measured.
func (m *Monitor) All() map[string]Usage {
	m.refresh()
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make(map[string]Usage, len(m.live))
	for id, w := range m.live {
		if u, ok := w.usage(); ok {
			u.Source = m.src.Name()
			all[id] = u
		}
	}
	return all
}

// ReadCounters reads the current counters of the given containers directly from the source, bypassing the sample window.
// Containers whose cgroup no longer exists are omitted.
func (m *Monitor) ReadCounters(ids []string) (map[string]Counters, error) {
	counters, err := m.readSourceCounters(ids)
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, c := range counters {
		if w := m.live[id]; w != nil && w.split != nil {
			counters[id] = w.split.remainingCounters(c, counters)
		}
	}
	return counters, err
}

// MarkRevocable marks containers as revocable, if the source is a RevocableMarker.
func (m *Monitor) MarkRevocable(ids []string) error {
	if marker, ok := m.src.(RevocableMarker); ok {
		return marker.MarkRevocable(ids)
	}
	return nil
}

// TakeWaitCauses implements WaitCauseReader. It returns nothing if the source does not.
func (m *Monitor) TakeWaitCauses(id string) (map[string]time.Duration, error) {
	if reader, ok := m.src.(WaitCauseReader); ok {
		return reader.TakeWaitCauses(id)
	}
	return nil, nil
}

func (m *Monitor) readSourceCounters(ids []string) (map[string]Counters, error) {
	if p, ok := m.src.(CounterReader); ok {
		return p.ReadCounters(ids)
	}
	pulses := make(map[string]Counters, len(ids))
	for _, id := range ids {
		if s, ok := m.readOne(id); ok {
			pulses[id] = s.counters()
		}
	}
	return pulses, nil
}

// poll samples all containers, unless the last poll is more recent than maxAge.
func (m *Monitor) poll(maxAge time.Duration) {
	m.pollMu.Lock()
	defer m.pollMu.Unlock()
	if time.Since(m.polled) < maxAge {
		return
	}
	m.polled = time.Now()
	var samples map[string]Sample
	var err error
	if !m.empty() {
		samples, err = m.src.Read()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		if !m.failing {
			m.log.Warn("failed to measure container usage", "source", m.src.Name(), "err", err)
		}
		m.failing = true
		return
	}
	m.failing = false
	var enclosing []string // recorded last, because the new samples of their parts are subtracted from them
	for id, s := range samples {
		switch w := m.live[id]; {
		case w == nil || s.At.Before(w.added): // the sample belongs to an earlier container with the same ID
		case w.split != nil:
			enclosing = append(enclosing, id)
		default:
			m.record(w, s)
		}
	}
	for _, id := range enclosing {
		m.record(m.live[id], samples[id])
	}
	if m.idle == nil && !time.Now().Before(m.idleAt) {
		m.idle = make(chan struct{})
	}
}

// record adds a sample from the source to a container's window. The caller must hold m.mu.
func (m *Monitor) record(w *window, s Sample) {
	if w.split != nil {
		w.split.total, s = s, w.split.remainder(s)
	}
	if !w.idleUntil(s) {
		m.markActive(m.cfg.Window)
	}
	w.push(s, m.cfg.Window)
}

func (m *Monitor) readOne(id string) (Sample, bool) {
	if f, ok := m.src.(SingleReader); ok {
		return f.ReadOne(id)
	}
	samples, err := m.src.Read()
	if err != nil {
		return Sample{}, false
	}
	s, ok := samples[id]
	return s, ok
}

// retainFinal stores a container's final usage, and evicts the oldest entry if there are more than Config.MaxRemoved.
// If the same ID is removed more than once, its entry may be evicted early.
func (m *Monitor) retainFinal(id string, u Usage) {
	m.gone[id] = u
	m.order = append(m.order, id)
	if len(m.order) > m.cfg.MaxRemoved {
		delete(m.gone, m.order[0])
		m.order = m.order[1:]
	}
}
