package bpf

import (
	"log/slog"
	"sync"

	"muster/telemetry"
	"muster/telemetry/cgroup"
)

// OnDemand is a source that loads the eBPF programs when they are first needed. If loading fails, it reads cgroup files
// instead. OnDemand is safe for concurrent use.
//
// Loading is deferred so that a node without tasks does not pay for the programs. Loading takes tens of milliseconds of
// CPU time, and the programs slow down every context switch and packet on the machine.
type OnDemand struct {
	log  *slog.Logger
	open func(*slog.Logger) (*Source, error)

	mu     sync.Mutex
	source fullSource // reads cgroup files until the eBPF programs are loaded
	loaded bool       // loading has been tried, or the source is closed
}

type fullSource interface {
	telemetry.Source
	telemetry.SingleReader
	telemetry.CounterReader
}

// NewOnDemand returns a source that has not loaded anything yet.
func NewOnDemand(log *slog.Logger) *OnDemand {
	return &OnDemand{log: log, open: Open, source: cgroup.New()}
}

// Load loads the eBPF programs on its first call. Call it before a container starts, so that all of the container's
// usage is counted.
func (o *OnDemand) Load() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.loaded {
		return
	}
	o.loaded = true
	source, err := o.open(o.log)
	if err != nil {
		o.log.Warn("eBPF is not available, collecting task metrics from cgroup files", "err", err)
		return
	}
	o.source = source
}

func (o *OnDemand) current() fullSource {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.source
}

// Name returns "ebpf" or "cgroup", depending on which source is in use. It first tries to load the eBPF programs,
// because there is no other way to know whether they work.
func (o *OnDemand) Name() string {
	o.Load()
	return o.current().Name()
}

// Add loads the programs and starts measuring c.
func (o *OnDemand) Add(c telemetry.Container) error {
	o.Load()
	return o.current().Add(c)
}

// Remove stops measuring a container.
func (o *OnDemand) Remove(id string) { o.current().Remove(id) }

// Read samples all containers.
func (o *OnDemand) Read() (map[string]telemetry.Sample, error) { return o.current().Read() }

// ReadOne samples one container.
func (o *OnDemand) ReadOne(id string) (telemetry.Sample, bool) { return o.current().ReadOne(id) }

// ReadCounters returns the CPU time and preemption time of the given containers.
func (o *OnDemand) ReadCounters(ids []string) (map[string]telemetry.Counters, error) {
	return o.current().ReadCounters(ids)
}

// MarkRevocable implements telemetry.RevocableMarker.
func (o *OnDemand) MarkRevocable(ids []string) error {
	if s, loaded := o.current().(*Source); loaded {
		return s.MarkRevocable(ids)
	}
	return nil
}

// Close unloads the programs, and prevents them from being loaded later.
func (o *OnDemand) Close() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.loaded = true
	return o.source.Close()
}
