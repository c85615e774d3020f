package oversubscribe

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"muster/isolate"
	"muster/node/agent"
	"muster/telemetry"
	"muster/telemetry/estimate"
)

// Gauge tells what containers use. Its methods are called by many goroutines.
type Gauge interface {
	Usage(id string) (telemetry.Usage, bool)
	Pulse(ids []string) (map[string]telemetry.Pulse, error)
}

// sampling is how often an Oversubscriber looks at what all tasks use.
const sampling = time.Second

// machineAtRest is how often it looks at a machine without tasks.
const machineAtRest = 5 * sampling

// Oversubscriber remembers what the tasks of an agent use, lends what they are predicted
// not to use, and takes it back where tasks suffer. One goroutine, that of Run,
// owns it; readers have Report and the History.
type Oversubscriber struct {
	cfg     Config
	agent   *agent.Agent
	gauge   Gauge
	control isolate.Control // nil: tasks cannot be held back, only evicted
	machine func() (telemetry.Machine, error)
	log     *slog.Logger

	history   *telemetry.History
	estimator estimate.Estimator
	published published

	// Owned by Run.
	began    time.Time     // for the clock that is never set
	anchor   time.Time     // what the wall said then, as corrected since
	slept    time.Duration // of the machine, as far as anchor has followed
	sampled  time.Duration // since began: when the tasks were looked at last
	measured time.Duration // and the machine
	saved    time.Time     // step of the history that is on disk
	writing  chan error    // gets how the latest save went; nil if there is none
	before   map[string]reading
	now      Sample
	pool     pool
	memory   *estimate.Node
	peak     estimate.Amounts // predicted at the end of the latest step
	score    estimate.Score
	missed   bool // a prediction fell short in that step
	protect  protection
	warned   map[string]bool
}

// reading is what a container's counter was.
type reading struct {
	at  time.Time
	cpu time.Duration
}

// New returns one that carries on with what an earlier one remembered once
// it runs. control may be nil; log may be nil.
func New(cfg Config, a *agent.Agent, gauge Gauge, control isolate.Control, machine func() (telemetry.Machine, error), log *slog.Logger) (*Oversubscriber, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	cfg = cfg.withDefaults()
	cfg.Estimator = cmp.Or(cfg.Estimator, estimate.Names[0])
	estimator, err := estimate.Named(cfg.Estimator, cfg.Estimate)
	if err != nil {
		return nil, fmt.Errorf("oversubscription: %w", err)
	}
	o := &Oversubscriber{
		cfg: cfg, agent: a, gauge: gauge, control: control, machine: machine, log: log,
		history: telemetry.NewHistory(0, log), estimator: estimator,
		memory: estimate.NewNode(cfg.Estimate), before: map[string]reading{}, warned: map[string]bool{},
	}
	o.protect = newProtection(cfg)
	return o, nil
}

// Run works until ctx ends. It begins when the agent knows the tasks of an earlier one:
// those that it does not know are forgotten.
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
				o.log.Warn("what was learned or lent is not remembered", "what", name, "err", err)
			}
		}
	}
	o.peak = o.predict()
	o.began, o.anchor, o.slept = time.Now(), o.cfg.Now(), o.cfg.Slept()
	if end := o.history.End(); end.After(o.anchor) {
		o.anchor = end // the clock was ahead when it was written: it moves back with the first sample
	}
	o.sample()
	timer := time.NewTimer(o.cfg.Window)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			o.awaitSave()
			o.save()
			o.awaitSave()
			return nil
		case <-timer.C:
			timer.Reset(o.turn())
		}
	}
}

// turn does what is due and returns when to come back.
func (o *Oversubscriber) turn() time.Duration {
	if time.Since(o.began)-o.sampled >= sampling {
		o.sample()
	}
	if !o.protect.on {
		o.unrestrainAll()
	}
	if !o.protecting() {
		return sampling
	}
	o.protectFirm()
	return max(o.cfg.Window, min(9*o.protect.readTime, sampling/2)) // the controller forgets what is older than a second
}

// warn says something once, until it is taken back.
func (o *Oversubscriber) warn(what, message string, args ...any) {
	if !o.warned[what] {
		o.log.Warn(message, args...)
	}
	o.warned[what] = true
}
