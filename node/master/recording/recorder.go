package recording

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"muster/offers"
	"muster/offers/registry"
	"muster/offers/replay"
	"muster/offers/replay/record"
)

// Config configures recordings. The zero value records nothing. Defaults are in square brackets.
type Config struct {
	Dir      string // output directory; created if it does not exist
	Effects  bool   // record the state machine's outputs in full, not just their hash
	Limit    int64  // maximum total size of the recordings in Dir, in bytes [1 GiB]
	PartSize int64  // size in bytes after which a new file is started [64 MiB]
	Queue    int    // maximum number of steps waiting to be written [8192]
	Version  string // the muster version
}

func (c Config) withDefaults() Config {
	c.Limit = cmp.Or(c.Limit, 1<<30)
	c.PartSize = cmp.Or(c.PartSize, min(64<<20, c.Limit/4))
	c.Queue = cmp.Or(c.Queue, 8192)
	return c
}

var (
	errOverflow = errors.New("steps arrive faster than they can be written to disk")
	errLimit    = errors.New("this recording has reached the total size limit (record_limit)")
)

// Recorder records one leadership term. A nil Recorder records nothing.
type Recorder struct {
	cfg      Config
	core     offers.Config
	facts    *registry.State
	log      *slog.Logger
	queue    chan step
	number   uint64      // number of the last step; owned by Step
	overflow atomic.Bool // a step was dropped because the queue was full
	stopped  atomic.Bool // no more steps are accepted
	redact   *record.Redactor
	files    *files // owned by Run
}

type step struct {
	number  uint64
	now     time.Time
	in      offers.Input
	effects []offers.Effect
	failed  bool
}

// New returns a recorder for one leadership term. The arguments core and facts are the configuration and replicated
// state that the state machine starts from. New takes ownership of facts. The caller must start Run.
func New(cfg Config, core offers.Config, facts *registry.State, log *slog.Logger) *Recorder {
	cfg = cfg.withDefaults()
	salt := make([]byte, 32)
	_, _ = rand.Read(salt) // never fails
	return &Recorder{
		cfg: cfg, core: core, facts: facts, log: log,
		queue: make(chan step, cfg.Queue), redact: record.NewRedactor(salt),
	}
}

// Step records one step of the state machine without blocking. Only the goroutine that runs the state machine may call
// it.
func (r *Recorder) Step(now time.Time, in offers.Input, effects []offers.Effect, failed bool) {
	if r == nil || r.stopped.Load() {
		return
	}
	r.number++
	select {
	case r.queue <- step{r.number, now, in, effects, failed}:
	default:
		r.overflow.Store(true)
		r.stopped.Store(true)
	}
}

// Close ends the recording. Run writes the queued steps and then returns.
func (r *Recorder) Close() {
	if r != nil {
		close(r.queue)
	}
}

// Run writes steps until Close is called or writing fails.
func (r *Recorder) Run() {
	if r == nil {
		return
	}
	err := r.record()
	if err != nil {
		r.log.Warn("recording stopped early", "dir", r.cfg.Dir, "steps", r.files.steps, "err", err)
	} else {
		r.log.Info("recording ended", "dir", r.cfg.Dir, "steps", r.files.steps)
	}
	r.stopped.Store(true)
	for range r.queue { // discard the remaining steps
	}
}

// record writes steps until the queue is closed. It recovers from panics, so that they cannot crash the daemon.
func (r *Recorder) record() (err error) {
	r.files = &files{cfg: r.cfg}
	defer func() {
		if p := recover(); p != nil {
			err = errors.Join(fmt.Errorf("panic: %v", p), r.files.close())
		}
	}()
	if err := r.begin(); err != nil {
		return errors.Join(err, r.files.close())
	}
	r.log.Info("recording", "file", r.files.name(0))
	for {
		s, more, err := r.next()
		switch {
		case err != nil:
		case !more && r.overflow.Load():
			return errors.Join(errOverflow, r.files.finish(errOverflow.Error()))
		case !more:
			return r.files.finish("the leadership ended")
		default:
			err = r.write(s)
		}
		if errors.Is(err, errLimit) {
			return errors.Join(err, r.files.finish(err.Error()))
		}
		if err != nil {
			return errors.Join(err, r.files.close())
		}
	}
}

// next waits for the next step. If the queue is empty, it flushes the file first.
func (r *Recorder) next() (s step, more bool, err error) {
	select {
	case s, more = <-r.queue:
		return s, more, nil
	default:
	}
	if err := r.files.flush(); err != nil || r.overflow.Load() {
		return step{}, false, err
	}
	s, more = <-r.queue
	return s, more, nil
}

func (r *Recorder) begin() error {
	h, err := replay.RecordHeader(r.core, r.facts)
	if err != nil {
		return err
	}
	r.facts = nil
	h.Version = new(r.cfg.Version)
	return r.files.begin(r.redact.Redact(h).(*record.Header), r.core.Term, r.core.Elected)
}

// write writes one step. While the queue is more than half full, it skips hashing the step's outputs. This keeps the
// writer from falling behind and losing inputs.
func (r *Recorder) write(s step) error {
	e := replay.RecordStep(s.now, s.in)
	e.Number = new(s.number)
	e = r.redact.Redact(e).(*record.Step)
	if s.failed {
		e.Failed = new(true)
	} else if len(r.queue) <= cap(r.queue)/2 {
		if err := r.addEffects(e, s.effects); err != nil {
			return err
		}
	}
	return r.files.step(e)
}

func (r *Recorder) addEffects(e *record.Step, effects []offers.Effect) error {
	list := replay.RecordEffects(effects)
	for i, f := range list {
		list[i] = r.redact.Redact(f).(*record.Effect)
	}
	b, err := record.AppendEffects(nil, list...)
	if err != nil {
		return err
	}
	e.EffectCount, e.EffectsHash = new(uint32(len(list))), new(record.Hash(b))
	if r.cfg.Effects {
		e.Effects = list
	}
	return nil
}
