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

// Config is what an agent gives all that it runs.
type Config struct {
	Host   spec.Host
	IP     func() string // the current address of tasks in the host's network
	Hidden []string      // directories of the host that they do not see

	ShutdownGrace  time.Duration // that executors have to end, unless they ask for another time
	Recovery       time.Duration // that they wait for a daemon which is away
	Reregistration time.Duration // that they have to subscribe again to one which is back
}

// Workload is what an agent runs. It belongs to the agent's goroutine.
type Workload struct {
	Config
	AgentID    string // "" until a leader has given one
	Frameworks map[string]*Framework
	Tasks      map[checkpoint.Key]*Task
	order      uint64
}

// New returns one without anything.
func New(cfg Config) *Workload {
	return &Workload{Config: cfg, Frameworks: make(map[string]*Framework), Tasks: make(map[checkpoint.Key]*Task)}
}

// Framework is one with tasks or executors here.
type Framework struct {
	Info      *mesos.FrameworkInfo
	ID        string
	Shutdown  bool // removed from the cluster: nobody acknowledges anything
	Tasks     int
	Executors map[string]*Executor // that have containers of their own, by ID
}

// Framework returns the framework that info describes, known here or not.
func (w *Workload) Framework(info *mesos.FrameworkInfo) *Framework {
	id := info.GetId().GetValue()
	if f := w.Frameworks[id]; f != nil {
		f.Info = info
		return f
	}
	return NewFramework(id, info)
}

// NewFramework returns one that has nothing here yet. info is nil if it was written down without
// what it is.
func NewFramework(id string, info *mesos.FrameworkInfo) *Framework {
	if info == nil {
		info = &mesos.FrameworkInfo{User: new(string), Name: new(string), Id: &mesos.FrameworkID{Value: &id}}
	}
	return &Framework{ID: id, Info: info, Executors: make(map[string]*Executor)}
}

// KnownFramework is the framework of an ID.
func KnownFramework(known map[string]*Framework, id *mesos.FrameworkID) *Framework {
	if known[id.GetValue()] == nil {
		known[id.GetValue()] = NewFramework(id.GetValue(), nil)
	}
	return known[id.GetValue()]
}

// DropFramework forgets a framework that has nothing here any more.
func (w *Workload) DropFramework(f *Framework) {
	if f.Tasks == 0 && len(f.Executors) == 0 {
		delete(w.Frameworks, f.ID)
	}
}

// Sorted returns the tasks in the order of their launch.
func (w *Workload) Sorted() []*Task {
	return slices.SortedFunc(maps.Values(w.Tasks), ByOrder)
}

// DoneOf returns those of a framework's tasks that are done, in the same order.
func (w *Workload) DoneOf(framework string) (done []*Task) {
	for _, t := range w.Tasks {
		if t.Done() && t.Framework.ID == framework {
			done = append(done, t)
		}
	}
	slices.SortFunc(done, ByOrder)
	return done
}

func ByOrder(x, y *Task) int { return cmp.Compare(x.order, y.order) }

// Add takes up a task.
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

// Container is one that an executor has for itself, or a task; those of a pod's tasks are nested in
// the pod's. A custom executor's tasks run in its own.
type Container struct {
	Path      string // its ID with those of its parents
	Directory string // of its sandbox, on the host
	User      string
	Volumes   []volume.Volume // persistent ones that it has
	Asked     *mesos.ContainerInfo
	Status    isolate.Status
	Running   bool
	Ended     bool
	Executor  *Executor // whose it is, or its task's
	order     uint64
}

// Containers are those of all executors and tasks, in any order.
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
				t.Info().GetContainer(), t.Container, t.Phase == Running, t.Phase == Ended, t.Executor, t.order}) {
				return
			}
		}
	}
}

// ContainerAt is the container of a path, which may be known no more.
func (w *Workload) ContainerAt(path string) (Container, bool) {
	for c := range w.Containers() {
		if c.Path == path {
			return c, true
		}
	}
	return Container{}, false
}

// Outermost are the containers that run and are nested in no other, in the order of their launch.
func (w *Workload) Outermost() (all []Container) {
	for c := range w.Containers() {
		if c.Running && !strings.Contains(c.Path, ".") {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(x, y Container) int { return cmp.Compare(x.order, y.order) })
	return all
}

// AddExecutor takes up an executor that has a container of its own.
func (w *Workload) AddExecutor(e *Executor) {
	w.order++
	e.order = w.order
	e.Framework.Executors[e.ID] = e
	w.Frameworks[e.Framework.ID] = e.Framework
}

// GraceOf is how long e has to end when it is told to.
func (w *Workload) GraceOf(e *Executor) time.Duration {
	if g := e.Info().GetShutdownGracePeriod(); g != nil {
		return max(time.Duration(g.GetNanoseconds()), 0)
	}
	return w.ShutdownGrace
}
