package workload

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/isolate"
	"muster/node/agent/checkpoint"
	"muster/node/agent/spec"
	"muster/node/agent/volume"
	"muster/offers/mesos"
)

// Config holds the agent's settings that apply to all tasks and executors.
type Config struct {
	Host        spec.Host
	IP          func() string // the current address of tasks in the host's network
	HiddenPaths []string      // host directories that are hidden from containers

	ShutdownGrace         time.Duration // default time an executor has to exit after SHUTDOWN
	RecoveryTimeout       time.Duration // how long executors wait for the daemon to come back
	ReregistrationTimeout time.Duration // time an executor has to resubscribe after a daemon restart
}

// Workload holds an agent's frameworks, executors and tasks. Only the agent's event loop may use it.
type Workload struct {
	Config
	AgentID    string // "" until a leader assigns one
	Frameworks map[string]*Framework
	Tasks      map[checkpoint.Key]*Task
	order      uint64
}

// New returns an empty Workload.
func New(cfg Config) *Workload {
	return &Workload{Config: cfg, Frameworks: make(map[string]*Framework), Tasks: make(map[checkpoint.Key]*Task)}
}

// Framework is a framework that has tasks or executors on this agent.
type Framework struct {
	Info      *mesos.FrameworkInfo
	ID        string
	Shutdown  bool // the framework was removed, so its updates will not be acknowledged
	Tasks     int
	Executors map[string]*Executor // executors with their own container, by ID
}

// Framework returns the framework that a FrameworkInfo describes. If the framework is known, its info is updated.
// Otherwise a new Framework is returned, but is not added to the workload.
func (w *Workload) Framework(info *mesos.FrameworkInfo) *Framework {
	id := info.GetId().GetValue()
	if f := w.Frameworks[id]; f != nil {
		f.Info = info
		return f
	}
	return NewFramework(id, info)
}

// NewFramework returns a framework without tasks or executors. info may be nil if the journal has no FrameworkInfo for
// it.
func NewFramework(id string, info *mesos.FrameworkInfo) *Framework {
	if info == nil {
		info = &mesos.FrameworkInfo{User: new(string), Name: new(string), Id: &mesos.FrameworkID{Value: &id}}
	}
	return &Framework{ID: id, Info: info, Executors: make(map[string]*Executor)}
}

// KnownFramework looks up a framework by ID in the given map. If the framework is missing, it adds and returns a
// placeholder.
func KnownFramework(known map[string]*Framework, id *mesos.FrameworkID) *Framework {
	if known[id.GetValue()] == nil {
		known[id.GetValue()] = NewFramework(id.GetValue(), nil)
	}
	return known[id.GetValue()]
}

// DropFramework removes a framework if it has no tasks or executors left.
func (w *Workload) DropFramework(f *Framework) {
	if f.Tasks == 0 && len(f.Executors) == 0 {
		delete(w.Frameworks, f.ID)
	}
}

// SortedTasks returns the tasks in the order of their launch.
func (w *Workload) SortedTasks() []*Task {
	return slices.SortedFunc(maps.Values(w.Tasks), ByOrder)
}

// CompletedTasks returns the framework's tasks whose terminal update has been acknowledged, in launch order.
func (w *Workload) CompletedTasks(framework string) (done []*Task) {
	for _, t := range w.Tasks {
		if t.Done() && t.Framework.ID == framework {
			done = append(done, t)
		}
	}
	slices.SortFunc(done, ByOrder)
	return done
}

func ByOrder(x, y *Task) int { return cmp.Compare(x.order, y.order) }

// Add adds a task to the workload. It also adds the task's framework if that is not known yet.
func (w *Workload) Add(t *Task) {
	w.order++
	t.order = w.order
	w.Tasks[t.Key] = t
	t.Framework.Tasks++
	t.Executor.Tasks[t.Key] = t
	w.Frameworks[t.Framework.ID] = t.Framework
}

// Executors returns the executors that have containers of their own, in the
// order of their launch.
func (w *Workload) Executors() []*Executor {
	var all []*Executor
	for _, f := range w.Frameworks {
		all = slices.AppendSeq(all, maps.Values(f.Executors))
	}
	slices.SortFunc(all, func(x, y *Executor) int { return cmp.Compare(x.order, y.order) })
	return all
}

// Container describes the container of an executor or a task. The containers of a pod's tasks are nested in the pod's
// container. The tasks of a custom executor have no container of their own, because they run in the executor's
// container.
type Container struct {
	Path      string // container ID, prefixed with the IDs of its parents
	Directory string // host path of the sandbox
	User      string
	Volumes   []volume.Volume // persistent volumes
	Requested *mesos.ContainerInfo
	Status    isolate.Status
	Running   bool
	Exited    bool
	Executor  *Executor // the executor that runs in the container, or the executor of its task
	order     uint64
}

// Containers iterates over the containers of all executors and tasks, in no particular order.
func (w *Workload) Containers() iter.Seq[Container] {
	return func(yield func(Container) bool) {
		for _, f := range w.Frameworks {
			for _, e := range f.Executors {
				if !yield(Container{e.Launch.GetContainerId(), e.Launch.GetDirectory(), e.Launch.GetUser(), e.Claim.Volumes,
					e.Info().GetContainer(), e.Container, e.Running(), e.Exited(), e, e.order}) {
					return
				}
			}
		}
		for _, t := range w.Tasks {
			if t.Executor.AgentManaged() && !yield(Container{t.ContainerPath(), t.Launch.GetDirectory(), t.Launch.GetUser(), t.Claim.Volumes,
				t.Info().GetContainer(), t.Container, t.Phase == Running, t.Phase == Terminated, t.Executor, t.order}) {
				return
			}
		}
	}
}

// ContainerAt returns the container with the given path, and whether it is still known.
func (w *Workload) ContainerAt(path string) (Container, bool) {
	for c := range w.Containers() {
		if c.Path == path {
			return c, true
		}
	}
	return Container{}, false
}

// TopLevelContainers returns the running top-level containers in the order of their launch.
func (w *Workload) TopLevelContainers() (all []Container) {
	for c := range w.Containers() {
		if c.Running && !strings.Contains(c.Path, ".") {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(x, y Container) int { return cmp.Compare(x.order, y.order) })
	return all
}

// AddExecutor adds an executor that has its own container.
func (w *Workload) AddExecutor(e *Executor) {
	w.order++
	e.order = w.order
	e.Framework.Executors[e.ID] = e
	w.Frameworks[e.Framework.ID] = e.Framework
}

// ShutdownGracePeriod returns an executor's shutdown grace period.
func (w *Workload) ShutdownGracePeriod(e *Executor) time.Duration {
	if g := e.Info().GetShutdownGracePeriod(); g != nil {
		return max(time.Duration(g.GetNanoseconds()), 0)
	}
	return w.ShutdownGrace
}
