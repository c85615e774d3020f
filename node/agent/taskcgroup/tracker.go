package taskcgroup

import (
	"errors"
	"log/slog"
	"math"
	"path/filepath"
	"strings"
	"sync"

	"muster/isolate"
	"muster/node/agent/supervise"
	"muster/telemetry"
)

// Task is a running task that names a cgroup.
type Task struct {
	ID              string            // identifies the task in the meter
	Executor        string            // container ID of the executor
	ExecutorCgroups map[string]string // as in isolate.Status
	Path            string            // relative to the executor's cgroup
	Revocable       bool              // the task has revocable CPUs or memory
	RevocableCPUs   bool
	CPULimit        float64 // the task's own limit, which applies while it is not throttled; may be +Inf
}

func (t Task) cgroup() cgroup {
	c := make(cgroup, len(t.ExecutorCgroups))
	for hierarchy, dir := range t.ExecutorCgroups {
		c[hierarchy] = filepath.Join(dir, t.Path)
	}
	return c
}

// overlaps reports whether the cgroup of one task is, or contains, the cgroup of the other.
func (t Task) overlaps(o Task) bool {
	a, b := t.Path+"/", o.Path+"/"
	return t.Executor == o.Executor && (strings.HasPrefix(a, b) || strings.HasPrefix(b, a))
}

// Kill kills all processes in the task's cgroup, if it exists.
func (t Task) Kill() error { return t.cgroup().kill() }

// Tracker follows the cgroups of an agent's tasks. It is safe for concurrent use. Its methods access cgroup files, so
// they must not be called on the agent's event loop.
type Tracker struct {
	meter supervise.Meter // may be nil
	log   *slog.Logger

	mu    sync.Mutex // serializes changes to the cgroups
	tasks map[string]*tracked
}

type tracked struct {
	Task
	dirs     cgroup
	identity identity // of the cgroup that is being measured; zero if there is none
	throttle float64  // CPU limit set by LimitCPU; +Inf if there is none
	warned   bool
}

// NewTracker returns a Tracker without tasks. meter may be nil.
func NewTracker(meter supervise.Meter, log *slog.Logger) *Tracker {
	return &Tracker{meter: meter, log: log, tasks: map[string]*tracked{}}
}

// Sync sets the tasks to follow, in launch order, and checks their cgroups. If the cgroups of two tasks overlap, the
// later task is ignored until the earlier one has terminated.
func (r *Tracker) Sync(tasks []Task) {
	running := make(map[string]bool, len(tasks))
	for _, t := range tasks {
		running[t.ID] = true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, t := range r.tasks {
		if !running[id] {
			r.stopMeasuring(t)
			if t.throttled() {
				r.warn(t, t.dirs.limitCPU(t.CPULimit))
			}
			delete(r.tasks, id)
		}
	}
	for _, t := range tasks {
		if r.tasks[t.ID] == nil && !r.overlapsTracked(t) {
			r.tasks[t.ID] = &tracked{Task: t, dirs: t.cgroup(), throttle: math.Inf(1)}
		}
	}
	for _, t := range r.tasks {
		r.warn(t, r.followCgroup(t))
		if t.Revocable {
			r.warn(t, t.dirs.lowerPriority(t.RevocableCPUs))
		}
	}
}

func (r *Tracker) overlapsTracked(t Task) bool {
	for _, o := range r.tasks {
		if t.overlaps(o.Task) {
			return true
		}
	}
	return false
}

// followCgroup updates the meter and the throttle if the task's cgroup has been created, removed or replaced.
func (r *Tracker) followCgroup(t *tracked) error {
	current := t.dirs.identify()
	if current == t.identity {
		return nil
	}
	r.stopMeasuring(t)
	if current == (identity{}) {
		return nil
	}
	if r.meter != nil {
		if err := r.meter.Add(telemetry.Container{ID: t.ID, Cgroups: t.dirs, SplitFrom: t.Executor}); err != nil {
			return err
		}
	}
	if t.identity = current; t.throttled() {
		return t.dirs.limitCPU(t.throttle)
	}
	return nil
}

func (t *tracked) throttled() bool { return t.throttle < t.CPULimit }

func (r *Tracker) stopMeasuring(t *tracked) {
	if r.meter != nil && t.identity != (identity{}) {
		r.meter.Remove(t.ID)
	}
	t.identity = identity{}
}

// warn logs the first error of a task. The next Sync retries the operation.
func (r *Tracker) warn(t *tracked, err error) {
	if err != nil && !t.warned && !errors.Is(err, telemetry.ErrCgroupGone) {
		t.warned = true
		r.log.Warn("failed to manage the cgroup of a task", "container_id", t.Executor, "cgroup", t.Path, "err", err)
	}
}

// LimitCPU throttles a task. +Inf restores the task's own limit. It returns isolate.ErrUnknownContainer if Sync has not
// found the task's cgroup.
func (r *Tracker) LimitCPU(id string, cpus float64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.tasks[id]
	if t == nil || t.identity == (identity{}) {
		return isolate.ErrUnknownContainer
	}
	t.throttle = cpus
	return t.dirs.limitCPU(min(cpus, t.CPULimit))
}
