package oversubscribe

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"muster/isolate"
	"muster/node/agent"
	"muster/node/agent/state"
	"muster/telemetry"
	"muster/telemetry/estimate"
)

// Meter reports the resource usage of containers. Its methods must be safe for concurrent use.
type Meter interface {
	Usage(id string) (telemetry.Usage, bool)
	ReadCounters(ids []string) (map[string]telemetry.Counters, error)
	MarkRevocable(ids []string) error
	// Idle returns nil if any container is busy. If all containers are idle, it returns a channel that is closed when
	// any of them becomes busy.
	Idle() <-chan struct{}
}

// Workloads is the usage history of services and jobs, which outlives their tasks. It is saved in Config.File.
type Workloads interface {
	storable
	// Observe records the usage since the last call, and reports whether there was any.
	Observe(now time.Time, agent *state.Agent) bool
	// Prior returns what the other instances of a container's service or job have used.
	Prior(container string) estimate.Prior
}

// sampleInterval is how often the usage of all tasks is sampled.
const sampleInterval = time.Second

// idleSampleInterval is how often the machine's usage is sampled while there are no tasks, and how often idle tasks are
// sampled.
const idleSampleInterval = 5 * sampleInterval

// idleMachineInterval is how often the machine's usage is sampled while all tasks are idle.
const idleMachineInterval = 30 * time.Second

// Oversubscriber records the usage of an agent's tasks, and offers the resources that they are predicted not to use as
// revocable. It reclaims those resources when non-revocable tasks are slowed down. Only the goroutine that calls Run
// may access its state. Other goroutines may call Report and History.
type Oversubscriber struct {
	cfg     Config
	agent   *agent.Agent
	gauge   Meter
	control isolate.Control // if nil, tasks can be evicted but not throttled or frozen
	machine func() (telemetry.Machine, error)
	log     *slog.Logger

	history   *telemetry.History
	estimator estimate.Estimator
	published published

	// Owned by Run.
	began       time.Time     // monotonic reference point
	anchor      time.Time     // wall-clock time corresponding to began, adjusted for later clock jumps
	slept       time.Duration // total time that the machine had been suspended when anchor was last adjusted
	sampled     time.Duration // time of the last task sample, relative to began
	measured    time.Duration // time of the last machine sample, relative to began
	slowed      bool          // samples have been skipped because all tasks were idle
	saved       time.Time     // start of the history interval that was saved last
	saveDelay   time.Duration // after the end of an interval, so that nodes that share a host or a disk do not write together
	hadTasks    bool          // a task has been sampled since then
	writing     chan error    // receives the result of the latest save; nil if there is none
	tasks       taskList
	now         Sample
	pool        pool // allocated, but predicted to stay unused
	unallocated pool // the limit for unallocated resources
	memory      *estimate.Node
	peak        estimate.Amounts // peak usage predicted at the end of the latest history interval
	score       estimate.Score
	missed      bool // usage exceeded a prediction in the latest history interval
	protect     protection
	batch       batchState
	warned      map[string]bool
}

// New returns an Oversubscriber that resumes from the saved history when Run is called. control and log may be nil.
func New(cfg Config, a *agent.Agent, gauge Meter, control isolate.Control, machine func() (telemetry.Machine, error), log *slog.Logger) (*Oversubscriber, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	cfg = cfg.withDefaults()
	cfg.Estimator = cmp.Or(cfg.Estimator, estimate.Names[0])
	estimator, err := estimate.NewByName(cfg.Estimator, cfg.Estimate)
	if err != nil {
		return nil, fmt.Errorf("oversubscription: %w", err)
	}
	o := &Oversubscriber{
		cfg: cfg, agent: a, gauge: gauge, control: control, machine: machine, log: log,
		history: telemetry.NewHistory(0, log), estimator: estimator, unallocated: pool{eager: true},
		memory: estimate.NewNode(cfg.Estimate), warned: map[string]bool{},
	}
	o.protect, o.saveDelay = newProtection(cfg), rand.N(time.Minute)
	return o, nil
}

// Run samples usage and protects non-revocable tasks until ctx is canceled. It deletes the history of tasks that the
// agent does not know, so it first waits until the agent has recovered its tasks.
func (o *Oversubscriber) Run(ctx context.Context) error {
	if o.agent.AwaitRecovery(ctx) != nil {
		return nil
	}
	learned, err := o.history.Load(o.cfg.File)
	if err != nil {
		o.setAside(err)
	}
	for name, s := range o.states() {
		if text, ok := learned[name]; ok {
			if err := s.UnmarshalBinary(text); err != nil {
				o.log.Warn("failed to load oversubscription state", "what", name, "err", err)
			}
		}
	}
	o.peak = o.predict()
	o.began, o.anchor, o.slept = time.Now(), o.cfg.Now(), o.cfg.Slept()
	if end := o.history.End(); end.After(o.anchor) {
		o.anchor = end // the clock was ahead when the history was saved; the first sample corrects the anchor
	}
	o.sample()
	timer := time.NewTimer(o.cfg.Window)
	defer timer.Stop()
	due := time.Now().Add(o.cfg.Window)
	var active <-chan struct{} // not nil while sampling is slowed down
	for {
		select {
		case <-ctx.Done():
			o.awaitSave()
			o.save()
			o.awaitSave()
			return nil
		case <-timer.C:
			delay := o.tick()
			if active = o.idle(); active != nil {
				delay = idleSampleInterval
			}
			o.slowed = active != nil
			due = time.Now().Add(delay)
			timer.Reset(delay)
		case <-o.batchStarts():
			if time.Until(due) > o.cfg.Window { // a series of starts must not keep postponing the tick
				due = time.Now().Add(o.cfg.Window)
				timer.Reset(o.cfg.Window)
			}
		case <-active:
			active = nil
			// New tasks can be measured right away, because the agent starts measuring a task before it publishes the
			// task.
			due = time.Now().Add(o.cfg.Window)
			timer.Reset(o.cfg.Window)
		}
	}
}

// idle returns nil if usage must be sampled at the full rate. Otherwise it returns a channel that is closed when the
// set of tasks changes or a task becomes busy. The full rate is always needed while revocable tasks run, because their
// resources may have to be reclaimed immediately, and while batch tasks run, because they may starve.
func (o *Oversubscriber) idle() <-chan struct{} {
	if o.protecting() || o.now.RevocableAllocated != (Amounts{}) || o.hasBatchTasks() {
		return nil
	}
	return o.gauge.Idle()
}

// tick does the work that is due and returns the delay until the next call.
func (o *Oversubscriber) tick() time.Duration {
	readMachine := o.machine
	if time.Since(o.began)-o.sampled >= sampleInterval {
		before := o.now.machine.At
		o.sample()
		if m := o.now.machine; !m.At.Equal(before) {
			readMachine = func() (telemetry.Machine, error) { return m, nil }
		}
	}
	if !o.protect.on {
		o.unrestrainAll()
		o.endGraceIfMemoryIsCritical(o.now.machine)
	}
	if !o.protecting() && !o.hasBatchTasks() {
		if o.protect.on && o.now.Revocable.CPUs > 0 && o.now.Allocated.CPUs > 0 && !o.slowed {
			// Learn how long tasks wait for each other, before a revocable task starts. Nothing is restricted yet, so
			// the sample's reading of the machine is recent enough.
			o.protectNonRevocable(readMachine)
		}
		return sampleInterval
	}
	o.protectNonRevocable(o.machine)
	if !o.protecting() && !o.protect.last.Batch.Urgent && !o.batch.mayBeStalled() {
		return batchInterval
	}
	return max(o.cfg.Window, min(9*o.protect.readTime, sampleInterval/2)) // the controller discards data older than a second
}

// warn logs a warning, unless a warning with the same key has been logged before. Deleting the key from o.warned
// enables the warning again.
func (o *Oversubscriber) warn(what, message string, args ...any) {
	if !o.warned[what] {
		o.log.Warn(message, args...)
	}
	o.warned[what] = true
}
