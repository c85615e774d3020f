package supervise

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/lib/crash"
	"muster/isolate/volume/csi"
	"muster/node/agent/loop"
	"muster/node/agent/state"
	"muster/offers/mesos"
	"muster/telemetry"
)

// Meter measures the resource usage of containers. Its methods must be safe for concurrent use.
type Meter interface {
	Add(c telemetry.Container) error
	Remove(id string)
}

// Container identifies a container in the driver. Its Owner field is used to share job slots fairly.
type Container struct {
	ID    isolate.ID
	Owner string

	SignalMainOnly bool // the main process stops its own children, so they get no signal before SIGKILL
}

// Supervisor runs driver operations in job pools. Its methods must be called on the event loop, and its result
// callbacks run there too.
type Supervisor struct {
	// VerifyVolumes returns an error if the given volumes must not be mounted into a container. It is called from a
	// background job. The field must be set before the first container starts.
	VerifyVolumes func([]isolate.Volume) error
	// ResolveVolumes returns the mounts with the paths at which their data is. It is called after VerifyVolumes.
	ResolveVolumes func([]isolate.Volume) []isolate.Volume

	loop        *loop.Loop
	driver      isolate.Driver
	meter       Meter // if nil, containers are not measured
	concurrency int
	freeSpace   FreeSpace
	counts      *state.Counters
	log         *slog.Logger

	recovering map[isolate.ID][]func() // containers that are being recovered, and the calls that wait for them
	unreadable atomic.Int64            // see Unreadable

	exits    map[isolate.ID]*Exit  // pending exits of running containers
	starts   *loop.Pool            // pool for starting tasks and executors
	calls    *loop.Pool            // pool for starting containers that are launched through the API
	fetches  map[string]*loop.Pool // pools for starts that may have to wait for downloads, by owner
	controls *loop.Pool            // short jobs on running containers: signals, limits, status
	destroys *loop.Pool            // destroys containers
	retries  *loop.Pool            // pool for retrying failed destroys, which may never succeed
}

// FreeSpace is called in the job of a start that has found the disk full. It may delete unused data and call retry.
type FreeSpace func(retry func() error)

// New returns a Supervisor. Each of its pools runs at most the given number of jobs concurrently.
func New(l *loop.Loop, d isolate.Driver, m Meter, concurrency int, freeSpace FreeSpace,
	counts *state.Counters, log *slog.Logger) *Supervisor {
	s := &Supervisor{loop: l, driver: d, meter: m, concurrency: concurrency, freeSpace: freeSpace, counts: counts,
		log: log, exits: make(map[isolate.ID]*Exit), fetches: make(map[string]*loop.Pool),
		recovering: make(map[isolate.ID][]func())}
	for _, p := range []**loop.Pool{&s.starts, &s.calls, &s.controls, &s.destroys, &s.retries} {
		*p = l.NewPool(concurrency, 5*time.Second, nil)
	}
	return s
}

// Start starts a container in a background job, and calls done with the result. The job first calls prepare. The
// returned function cancels the start. If the event loop stops first, done is not called; the next daemon then repeats
// the start and finds the existing container.
func (s *Supervisor) Start(owner string, spec isolate.Spec, prepare func(*isolate.Spec) error, done func(isolate.Status, bool, error)) context.CancelCauseFunc {
	spec.Owner = owner
	return s.startIn(s.starts, spec, done, func(ctx context.Context) (isolate.Status, bool, error) {
		status, measured, err := s.start(ctx, spec, prepare)
		if errors.Is(err, unix.ENOSPC) {
			s.log.Info("not enough disk space for container, removing old files", "container_id", spec.ID, "err", err)
			s.freeSpace(func() error {
				status, measured, err = s.start(ctx, spec, prepare)
				return err
			})
		}
		return status, measured, err
	})
}

// StartForCall is like Start for a container launched through the API. It uses a separate pool, because clients can
// request any number of containers.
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
				s.finishRecovery(spec.ID)
			})
		}
	})
	return cancel
}

// poolFor returns the job pool in which to start a container. A container that may need downloads uses a separate pool
// for its owner. That way it delays neither ordinary starts nor the downloads of other owners.
func (s *Supervisor) poolFor(spec isolate.Spec, usual *loop.Pool) *loop.Pool {
	downloads := len(spec.Command.GetUris())+len(spec.SecretGrants) > 0 || HasImage(spec.Container) ||
		slices.ContainsFunc(spec.Container.GetVolumes(), func(v *mesos.Volume) bool { return v.GetImage() != nil })
	owner := spec.Owner
	if spec.Revocable && !spec.Debug {
		owner += "/revocable" // it starts slowly on busy CPUs, and must not delay other containers (I13)
	} else if csi.HasVolumes(spec.Container) {
		owner += "/csi" // the container may wait for a plugin, and so must not delay the plugin's start
	} else if spec.Debug || spec.Restart || !downloads {
		return usual
	}
	if s.fetches[owner] == nil {
		s.fetches[owner] = s.loop.NewPool(16*s.concurrency, time.Minute, func() { delete(s.fetches, owner) })
	}
	return s.fetches[owner]
}

// HasImage reports whether a container's root file system comes from an image.
func HasImage(c *mesos.ContainerInfo) bool {
	return c.GetMesos().GetImage() != nil || c.GetType() == mesos.ContainerInfo_DOCKER && c.GetDocker() != nil
}

func (s *Supervisor) start(ctx context.Context, spec isolate.Spec, prepare func(*isolate.Spec) error) (isolate.Status, bool, error) {
	if ctx.Err() != nil {
		return isolate.Status{}, false, context.Cause(ctx)
	}
	if volumes := spec.Volumes; len(volumes) > 0 {
		// Verify the volumes twice. The first check comes before their quotas are changed. The second comes after any
		// downloads, which can take minutes.
		spec.BeforeStart = func() error { return s.VerifyVolumes(volumes) }
		if err := spec.BeforeStart(); err != nil {
			status, statusErr := s.driver.Status(spec.ID)
			if statusErr != nil || spec.Restart {
				return isolate.Status{}, false, err
			}
			// An earlier daemon started the container, so the container keeps its original mounts.
			return status, s.measure(spec.ID, status, spec.Parent != ""), nil
		}
		spec.Volumes = s.ResolveVolumes(volumes)
	}
	if spec.Restart && s.meter != nil {
		s.meter.Remove(string(spec.ID))
	}
	if err := prepare(&spec); err != nil {
		return isolate.Status{}, false, err
	}
	status, err := s.startWhenThawed(ctx, spec)
	if err != nil {
		return status, false, err
	}
	crash.At(crash.Started)
	return status, s.measure(spec.ID, status, spec.Parent != ""), nil
}

// Backups and standby passes freeze a task for a moment. A session waits that long instead of failing.
const (
	thawTimeout      = 10 * time.Second
	thawPollInterval = 50 * time.Millisecond
)

func (s *Supervisor) startWhenThawed(ctx context.Context, spec isolate.Spec) (isolate.Status, error) {
	isSession := spec.Debug && spec.Streams
	deadline := time.Now().Add(thawTimeout)
	for {
		status, err := s.driver.Start(ctx, spec)
		if !isSession || !errors.Is(err, isolate.ErrFrozen) || time.Now().After(deadline) {
			return status, err
		}

		select {
		case <-time.After(thawPollInterval):
		case <-ctx.Done():
			return status, context.Cause(ctx)
		}
	}
}

// measure adds a container to the meter and reports whether it succeeded. It runs in a job.
func (s *Supervisor) measure(id isolate.ID, status isolate.Status, nested bool) bool {
	if s.meter == nil {
		return false
	}
	err := s.meter.Add(telemetry.Container{ID: string(id), Cgroups: status.Cgroups, Nested: nested})
	if errors.Is(err, telemetry.ErrCgroupGone) {
		return false // the container has already exited
	}
	if err != nil {
		s.log.Warn("failed to monitor container usage", "container_id", id, "err", err)
		return false
	}
	return true
}

// Reattach queries the status of a container from a previous daemon, and adds it to the meter.
func (s *Supervisor) Reattach(c Container, nested bool, done func(isolate.Status, bool, error)) {
	s.MarkRecovering(c.ID)
	s.controls.Do(c.Owner, func() {
		status, err := s.driver.Status(c.ID)
		if s.loop.Context().Err() != nil {
			return
		}
		measured := err == nil && s.measure(c.ID, status, nested)
		s.loop.Post(func() {
			done(status, measured, err)
			s.finishRecovery(c.ID)
		})
	})
}

// Control runs a short job on a running container.
func (s *Supervisor) Control(owner string, job func()) { s.controls.Do(owner, job) }
