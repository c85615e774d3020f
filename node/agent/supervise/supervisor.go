package supervise

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/crash"
	"muster/node/agent/loop"
	"muster/node/agent/state"
	"muster/offers/mesos"
	"muster/telemetry"
)

// Meter measures containers. Its methods are called by many goroutines.
type Meter interface {
	Add(c telemetry.Container) error
	Remove(id string)
}

// Container is one of the driver's. Its owner shares the slots of jobs with other owners.
type Container struct {
	ID    isolate.ID
	Owner string
}

// Supervisor belongs to its loop's goroutine, which calls all of its methods and gets all answers.
type Supervisor struct {
	// VerifyVolumes returns an error if a container must not get these volumes. It runs as part of a job, and must be
	// set before the first start.
	VerifyVolumes func([]isolate.Volume) error

	loop        *loop.Loop
	driver      isolate.Driver
	meter       Meter // nil: nothing is measured
	concurrency int
	makeRoom    func(context.Context)
	counts      *state.Counters
	log         *slog.Logger

	exits    map[isolate.ID]*Exit  // of containers that run
	starts   *loop.Pool            // for frameworks
	calls    *loop.Pool            // that calls ask for, as many as somebody likes
	fetches  map[string]*loop.Pool // that may wait for downloads, by owner
	controls *loop.Pool            // short work on what runs: signals, limits, what has become of it
	ends     *loop.Pool            // removes what is left
	retries  *loop.Pool            // the same of what could not be removed, and may never be
}

// New returns a supervisor of so many starts, and ends, at a time. makeRoom, which runs as part of a job,
// removes from a full disk what nobody needs.
func New(l *loop.Loop, d isolate.Driver, m Meter, concurrency int, makeRoom func(context.Context), counts *state.Counters, log *slog.Logger) *Supervisor {
	s := &Supervisor{loop: l, driver: d, meter: m, concurrency: concurrency, makeRoom: makeRoom, counts: counts, log: log,
		exits: make(map[isolate.ID]*Exit), fetches: make(map[string]*loop.Pool)}
	for _, p := range []**loop.Pool{&s.starts, &s.calls, &s.controls, &s.ends, &s.retries} {
		*p = l.NewPool(concurrency, 5*time.Second, nil)
	}
	return s
}

// Start has a container started, and done called then, unless the loop ends before: the next daemon starts it again, and finds
// what was there. prepare runs as part of the job. What is returned interrupts it.
func (s *Supervisor) Start(owner string, spec isolate.Spec, prepare func(*isolate.Spec) error, done func(isolate.Status, bool, error)) context.CancelCauseFunc {
	spec.Owner = owner
	return s.startIn(s.starts, spec, done, func(ctx context.Context) (isolate.Status, bool, error) {
		status, measured, err := s.start(ctx, spec, prepare)
		if errors.Is(err, unix.ENOSPC) {
			s.log.Info("no room on the disk for a container: old files go", "container_id", spec.ID, "err", err)
			s.makeRoom(ctx)
			return s.start(ctx, spec, prepare)
		}
		return status, measured, err
	})
}

// StartForCall is Start for somebody who waits for the answer, and may ask for any number.
func (s *Supervisor) StartForCall(owner string, spec isolate.Spec, prepare func(*isolate.Spec) error, done func(isolate.Status, bool, error)) context.CancelCauseFunc {
	spec.Owner = owner
	return s.startIn(s.calls, spec, done, func(ctx context.Context) (isolate.Status, bool, error) { return s.start(ctx, spec, prepare) })
}

func (s *Supervisor) startIn(usual *loop.Pool, spec isolate.Spec, done func(isolate.Status, bool, error), job func(context.Context) (isolate.Status, bool, error)) context.CancelCauseFunc {
	ctx, cancel := context.WithCancelCause(s.loop.Context())
	s.poolFor(spec, usual).DoUntil(ctx, spec.Owner, func() {
		status, measured, err := job(ctx)
		if err == nil || s.loop.Context().Err() == nil {
			s.loop.Post(func() {
				cancel(nil)
				done(status, measured, err)
			})
		}
	})
	return cancel
}

// poolFor is the pool in which the container of spec is started: one that waits for
// a download must not keep others from starting, which do so in usual, nor those of
// one owner the downloads of others.
func (s *Supervisor) poolFor(spec isolate.Spec, usual *loop.Pool) *loop.Pool {
	if spec.Debug || len(spec.Command.GetUris()) == 0 && !HasImage(spec.Container) && !slices.ContainsFunc(spec.Container.GetVolumes(),
		func(v *mesos.Volume) bool { return v.GetImage() != nil }) {
		return usual
	}
	owner := spec.Owner
	if s.fetches[owner] == nil {
		s.fetches[owner] = s.loop.NewPool(16*s.concurrency, time.Minute, func() { delete(s.fetches, owner) })
	}
	return s.fetches[owner]
}

// HasImage tells whether a container's root is an image.
func HasImage(c *mesos.ContainerInfo) bool {
	return c.GetMesos().GetImage() != nil || c.GetType() == mesos.ContainerInfo_DOCKER && c.GetDocker() != nil
}

func (s *Supervisor) start(ctx context.Context, spec isolate.Spec, prepare func(*isolate.Spec) error) (isolate.Status, bool, error) {
	if ctx.Err() != nil {
		return isolate.Status{}, false, context.Cause(ctx)
	}
	if volumes := spec.Volumes; len(volumes) > 0 {
		// Verify before prepare changes a directory's quota, and again after downloads, which can take minutes.
		spec.BeforeStart = func() error { return s.VerifyVolumes(volumes) }
		if err := spec.BeforeStart(); err != nil {
			status, statusErr := s.driver.Status(spec.ID)
			if statusErr != nil {
				return isolate.Status{}, false, err
			}
			// An earlier daemon started this container, which keeps the mounts that it got then.
			return status, s.measure(spec.ID, status, spec.Parent != ""), nil
		}
	}
	if err := prepare(&spec); err != nil {
		return isolate.Status{}, false, err
	}
	status, err := s.driver.Start(ctx, spec)
	if err != nil {
		return status, false, err
	}
	crash.At(crash.Started)
	return status, s.measure(spec.ID, status, spec.Parent != ""), nil
}

// measure runs as part of a job.
func (s *Supervisor) measure(id isolate.ID, status isolate.Status, nested bool) bool {
	if s.meter == nil {
		return false
	}
	err := s.meter.Add(telemetry.Container{ID: string(id), Cgroups: status.Cgroups, Nested: nested})
	if errors.Is(err, telemetry.ErrVanished) {
		return false // it has ended already
	}
	if err != nil {
		s.log.Warn("container is not measured", "container_id", id, "err", err)
		return false
	}
	return true
}

// Reattach finds out what has become of a container of an earlier daemon, and has it measured.
func (s *Supervisor) Reattach(c Container, nested bool, done func(isolate.Status, bool, error)) {
	s.controls.Do(c.Owner, func() {
		status, err := s.driver.Status(c.ID)
		if s.loop.Context().Err() != nil {
			return
		}
		measured := err == nil && s.measure(c.ID, status, nested)
		s.loop.Post(func() { done(status, measured, err) })
	})
}

// Control runs a short job on a container that runs.
func (s *Supervisor) Control(owner string, job func()) { s.controls.Do(owner, job) }
