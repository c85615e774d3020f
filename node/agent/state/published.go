package state

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/node/agent/checkpoint"
	"muster/offers/acl"
	"muster/offers/lib/recent"
	"muster/offers/mesos"
)

// Published holds the agent's state for concurrent readers. The event loop updates one entry at a time. The lock is
// never held during I/O.
type Published struct {
	keep int

	mu        sync.RWMutex
	link      Link
	info      *mesos.AgentInfo
	tasks     map[checkpoint.Key]*Task
	executors map[checkpoint.ExecutorKey]*Executor
	completed []*Task
	gone      []*Executor
	// Container IDs by token hash; hashing keeps lookup times from revealing tokens.
	tokens     map[[sha256.Size]byte]string
	operations []*mesos.Operation
	containers map[string]*Container // containers by path
	drain      *mesos.DrainConfig
	drainStart time.Time

	revision uint64                // see Agent.Revision
	snapshot atomic.Pointer[Agent] // of the current revision; nil until a reader needs it
}

// Link is the state of an agent's connection to the leader.
type Link struct {
	Connected    bool   // a link to the leader is open
	Registered   bool   // the leader has accepted the registration
	RejectReason string // the leader's reason for rejecting the agent
}

// NewPublished returns an empty Published. The argument keep is the maximum number of completed tasks, and also of
// completed executors, that it retains.
func NewPublished(keep int, info *mesos.AgentInfo) *Published {
	return &Published{
		keep: keep, revision: 1, info: info, tasks: make(map[checkpoint.Key]*Task),
		executors: make(map[checkpoint.ExecutorKey]*Executor), tokens: make(map[[sha256.Size]byte]string), containers: make(map[string]*Container),
	}
}

// change must be used for everything that Read returns.
func (b *Published) change(entry func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.revision++
	b.snapshot.Store(nil)
	entry()
}

// SetLink publishes the state of the leader link and the agent's AgentInfo.
func (b *Published) SetLink(l Link, info *mesos.AgentInfo) {
	b.change(func() { b.link, b.info = l, info })
}

// SetDrain publishes the drain configuration. config is nil if the agent is not draining.
func (b *Published) SetDrain(config *mesos.DrainConfig, began time.Time) {
	b.change(func() { b.drain, b.drainStart = config, began })
}

// SetOperations replaces the published operations.
func (b *Published) SetOperations(list []*mesos.Operation) {
	b.change(func() { b.operations = list })
}

// PutContainer publishes an API container.
func (b *Published) PutContainer(path string, c *Container) {
	b.change(func() { b.containers[path] = c })
}

// RemoveContainer removes an API container.
func (b *Published) RemoveContainer(path string) {
	b.change(func() { delete(b.containers, path) })
}

// PutTask publishes the current state of a task.
func (b *Published) PutTask(key checkpoint.Key, t *Task) {
	b.change(func() { b.tasks[key] = t })
}

// RemoveTask removes a task. If completed is true, it is added to the completed tasks.
func (b *Published) RemoveTask(key checkpoint.Key, t *Task, completed bool) {
	b.change(func() {
		delete(b.tasks, key)
		if completed {
			b.completed = recent.Trim(append(b.completed, t), b.keep, consumerOfTask)
		}
	})
}

func consumerOfTask(t *Task) string {
	return acl.ConsumerOfTask(t.Framework, t.Task.GetTaskId().GetValue())
}

// PutExecutor publishes the current state of an executor.
func (b *Published) PutExecutor(key checkpoint.ExecutorKey, e *Executor) {
	b.change(func() { b.executors[key] = e })
}

// RemoveExecutor moves an executor to the completed executors.
func (b *Published) RemoveExecutor(key checkpoint.ExecutorKey, e *Executor) {
	b.change(func() {
		delete(b.executors, key)
		b.gone = recent.Trim(append(b.gone, e), b.keep, func(e *Executor) string {
			return acl.ConsumerOfExecutor(e.Framework, e.Info.GetExecutorId().GetValue())
		})
	})
}

// SetToken makes an executor's token valid or invalid.
func (b *Published) SetToken(e *checkpoint.ExecutorLaunch, valid bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if digest := sha256.Sum256([]byte(e.GetToken())); valid && e.GetToken() != "" {
		b.tokens[digest] = e.GetContainerId()
	} else {
		delete(b.tokens, digest)
	}
}

// TokenOwner returns the container ID of the executor that token was issued to.
func (b *Published) TokenOwner(token string) (container string, known bool) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	container, known = b.tokens[sha256.Sum256([]byte(token))]
	return container, known
}

// ExecutorIn returns the custom executor that runs in a container.
func (b *Published) ExecutorIn(container string) (framework, executor string, known bool) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if container == "" {
		return "", "", false
	}
	for key, e := range b.executors {
		if e.ContainerID == container && e.Info.GetType() != mesos.ExecutorInfo_DEFAULT {
			return key.Framework, key.Executor, true
		}
	}
	return "", "", false
}

// Completed returns the retained completed tasks, oldest first.
func (b *Published) Completed() []*Task {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return slices.Clone(b.completed)
}

// CompletedUpTo is like Completed, but returns only the tasks that a shorter history would retain.
func (b *Published) CompletedUpTo(limit int) []*Task {
	return recent.Trim(b.Completed(), limit, consumerOfTask)
}

// Sandbox returns the sandbox of an executor's run, or "" if it is unknown. run is a container ID or "latest".
func (b *Published) Sandbox(framework, executor, run string) string {
	b.mu.RLock()
	defer b.mu.RUnlock()
	found, newest := "", time.Time{}
	consider := func(f *mesos.FrameworkInfo, id, container, dir string, launched time.Time) {
		if f.GetId().GetValue() != framework || id != executor || dir == "" {
			return
		}
		if run == container || run == "latest" && !launched.Before(newest) {
			found, newest = dir, launched
		}
	}
	task := func(t *Task) {
		if run == "latest" && strings.Contains(t.ContainerID, ".") {
			return // for a pod, "latest" refers to the sandbox of the executor, not of a task
		}
		consider(t.Framework, t.ExecutorID, t.ContainerID, t.Directory, t.Launched)
	}
	program := func(e *Executor) {
		consider(e.Framework, e.Info.GetExecutorId().GetValue(), e.ContainerID, e.Directory, e.Launched)
	}
	for _, t := range b.completed {
		task(t)
	}
	for _, e := range b.gone {
		program(e)
	}
	for _, t := range b.tasks {
		task(t)
	}
	for _, e := range b.executors {
		program(e)
	}
	return found
}

// Read returns a snapshot of the published state. Snapshots of one revision share their slices, so the caller may set
// the fields of the result, but must not modify its slices.
func (b *Published) Read() *Agent {
	s := b.snapshot.Load()
	if s == nil {
		s = b.takeSnapshot()
	}
	return new(*s)
}

func (b *Published) takeSnapshot() *Agent {
	b.mu.RLock()
	s := &Agent{Revision: b.revision, Agent: b.info, Link: b.link, Drain: b.drain, DrainStart: b.drainStart}
	s.Tasks, s.Executors, s.Containers = values(b.tasks), values(b.executors), values(b.containers)
	s.Completed, s.CompletedExecutors, s.Operations = slices.Clone(b.completed), slices.Clone(b.gone), b.operations
	b.mu.RUnlock()

	slices.SortFunc(s.Containers, func(x, y *Container) int { return cmp.Compare(x.Order, y.Order) })
	slices.SortFunc(s.Tasks, func(x, y *Task) int { return cmp.Compare(x.Order, y.Order) })
	slices.SortFunc(s.Executors, func(x, y *Executor) int { return cmp.Compare(x.Order, y.Order) })
	s.Frameworks = frameworksOf(s)

	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.revision == s.Revision {
		b.snapshot.Store(s)
	}
	return s
}

func values[K comparable, V any](m map[K]V) []V {
	if len(m) == 0 {
		return nil
	}
	return slices.AppendSeq(make([]V, 0, len(m)), maps.Values(m))
}

// frameworksOf returns the frameworks of a snapshot's tasks and executors, sorted by ID.
func frameworksOf(s *Agent) (sorted []*mesos.FrameworkInfo) {
	frameworks := make(map[string]*mesos.FrameworkInfo)
	for _, es := range [][]*Executor{s.CompletedExecutors, s.Executors} {
		for _, e := range es {
			frameworks[e.Framework.GetId().GetValue()] = e.Framework
		}
	}
	for _, ts := range [][]*Task{s.Completed, s.Tasks} {
		for _, t := range ts {
			frameworks[t.Framework.GetId().GetValue()] = t.Framework
		}
	}
	for _, id := range slices.Sorted(maps.Keys(frameworks)) {
		sorted = append(sorted, frameworks[id])
	}
	return sorted
}
