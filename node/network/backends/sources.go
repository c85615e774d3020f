package backends

import (
	"cmp"
	"net/netip"
	"slices"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/node/network/replica"
	"muster/node/network/sets"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/view"
)

type sourceKind uint8

// The comments give the meaning of owner.name. If several sources have the same backend, they are merged in this order.
const (
	taskSource     sourceKind = iota // the framework ID
	keptSource                       // the node; see Tracker.KeepBackends
	podSource                        // the name of the Kubernetes Service
	executorSource                   // the agent ID; an executor only holds host ports
)

// owner identifies a group of sources that can be removed together.
type owner struct {
	kind sourceKind
	name string
}

// source is an input that can contribute backends to the map.
type source struct {
	owner     owner
	id        string // unique within the owner
	agent     string // the agent whose Host it depends on, if any
	service   string // the ID of the definition that it depends on, if any
	resources []*mesos.Resource
	removed   bool

	// The kind determines which of these is set.
	task *mesos.Task
	pod  *exposed.Endpoint
	kept *output

	output output // as of the last update
}

// isLeftBehind takes the definition of the source's service, or nil.
func (s *source) isLeftBehind(d *services.NetworkDefinition) bool {
	return d != nil && slices.ContainsFunc(d.LeftBehind, func(task string) bool {
		if s.kept == nil {
			return task == s.id
		}
		kept := s.kept.backends[0].Task // the instance ID, for a pod
		return kept == task || kept == placement.InstanceOfTask(task)
	})
}

func compareSources(a, b *source) int {
	return cmp.Or(cmp.Compare(a.owner.kind, b.owner.kind), cmp.Compare(a.owner.name, b.owner.name), cmp.Compare(a.id, b.id))
}

// sourceTable holds the sources, indexed by the inputs that they depend on.
type sourceTable struct {
	sources            map[owner]map[string]*source
	byAgent, byService sets.Multi[string, *source]
	podsByAddress      sets.Multi[netip.Addr, *source]
	stale              sets.Set[*source]
	changedAgents      sets.Set[string]
}

// addSource adds or replaces a source.
func (t *sourceTable) addSource(s *source) {
	t.removeSource(s.owner, s.id)
	if t.sources[s.owner] == nil {
		t.sources[s.owner] = map[string]*source{}
	}
	t.sources[s.owner][s.id] = s
	if s.agent != "" {
		t.byAgent.Add(s.agent, s)
	}
	if s.service != "" {
		t.byService.Add(s.service, s)
	}
	if s.pod != nil {
		t.podsByAddress.Add(s.pod.Address, s)
	}
	t.markChanged(s)
}

func (t *sourceTable) removeSource(o owner, id string) {
	s := t.sources[o][id]
	if s == nil {
		return
	}
	delete(t.sources[o], id)
	if len(t.sources[o]) == 0 {
		delete(t.sources, o)
	}
	t.byAgent.Remove(s.agent, s)
	t.byService.Remove(s.service, s)
	if s.pod != nil {
		t.podsByAddress.Remove(s.pod.Address, s)
	}
	s.removed = true
	t.markChanged(s)
}

func (t *sourceTable) removeSources(o owner) {
	for id := range t.sources[o] {
		t.removeSource(o, id)
	}
}

func (t *sourceTable) markChanged(s *source) {
	t.stale.Add(s)
	if s.owner.kind == taskSource || s.owner.kind == executorSource {
		t.changedAgents.Add(s.agent)
	}
}

func (t *sourceTable) markOwnerStale(o owner) {
	for _, s := range t.sources[o] {
		t.stale.Add(s)
	}
}

func (t *sourceTable) markAllStale() {
	for o := range t.sources {
		t.markOwnerStale(o)
	}
}

// SetView replaces all frameworks, tasks and executors with those of a view.
func (t *Tracker) SetView(v *view.View) {
	for o := range t.sources {
		if o.kind == taskSource || o.kind == executorSource {
			t.removeSources(o)
		}
	}
	clear(t.frameworks)
	for _, f := range v.Frameworks() {
		t.setFramework(f.GetFrameworkInfo())
	}
	for _, task := range v.Tasks() {
		t.setTask(task, false)
	}
	for _, f := range v.CompletedFrameworks() {
		if id := f.GetFrameworkInfo().GetId().GetValue(); t.frameworks[id] == nil {
			t.removeSources(owner{taskSource, id})
		}
	}
	for _, e := range v.Executors() {
		t.setExecutor(e.GetAgentId(), e.GetExecutorInfo())
	}
}

// ObserveEvent records a change of a framework, task or executor. It ignores other events.
func (t *Tracker) ObserveEvent(e *protocol.ViewEvent) {
	switch e := e.GetEvent().(type) {
	case *protocol.ViewEvent_Framework:
		t.setFramework(e.Framework.GetFrameworkInfo())
	case *protocol.ViewEvent_FrameworkRemoved_:
		id := e.FrameworkRemoved.GetFrameworkId().GetValue()
		delete(t.frameworks, id)
		t.removeSources(owner{taskSource, id})
	case *protocol.ViewEvent_Task:
		t.setTask(e.Task.GetTask(), e.Task.GetUnreachable())
	case *protocol.ViewEvent_TaskRemoved_:
		t.removeSource(owner{taskSource, e.TaskRemoved.GetFrameworkId().GetValue()}, e.TaskRemoved.GetTaskId().GetValue())
	case *protocol.ViewEvent_Executor:
		t.setExecutor(e.Executor.GetAgentId(), e.Executor.GetExecutorInfo())
	case *protocol.ViewEvent_ExecutorRemoved_:
		r := e.ExecutorRemoved
		t.removeSource(executorKey(r.GetAgentId(), r.GetFrameworkId(), r.GetExecutorId()))
	}
}

func (t *Tracker) setFramework(f *mesos.FrameworkInfo) {
	id := f.GetId().GetValue()
	old := t.frameworks[id]
	t.frameworks[id] = f
	if old == nil || old.GetName() != f.GetName() || old.GetPrincipal() != f.GetPrincipal() || acl.GroupOf(old) != acl.GroupOf(f) {
		t.markOwnerStale(owner{taskSource, id})
	}
}

func (t *Tracker) setTask(task *mesos.Task, unreachable bool) {
	framework, id := owner{taskSource, task.GetFrameworkId().GetValue()}, task.GetTaskId().GetValue()
	agent := task.GetAgentId().GetValue()
	switch s := t.sources[framework][id]; {
	case unreachable || task.GetState().Terminal():
		t.removeSource(framework, id)
	case s != nil && s.agent == agent:
		s.task, s.resources = task, task.GetResources()
		t.markChanged(s)
	default:
		t.addSource(&source{
			owner: framework, id: id, agent: agent, service: placement.ServiceOf(id), task: task, resources: task.GetResources(),
		})
	}
}

func executorKey(agent *mesos.AgentID, framework *mesos.FrameworkID, executor *mesos.ExecutorID) (owner, string) {
	return owner{executorSource, agent.GetValue()}, framework.GetValue() + "\x00" + executor.GetValue()
}

func (t *Tracker) setExecutor(agent *mesos.AgentID, e *mesos.ExecutorInfo) {
	o, id := executorKey(agent, e.GetFrameworkId(), e.GetExecutorId())
	if slices.ContainsFunc(e.GetResources(), IsPorts) {
		t.addSource(&source{owner: o, id: id, agent: agent.GetValue(), resources: e.GetResources()})
	} else {
		t.removeSource(o, id)
	}
}

// IsPorts reports whether a resource consists of host ports.
func IsPorts(r *mesos.Resource) bool { return r.GetName() == "ports" }

// HeldPorts returns the port resources of an agent's tasks and executors.
func (t *Tracker) HeldPorts(agent string) (held []*mesos.Resource) {
	for _, s := range t.byAgent[agent].Items() {
		for _, r := range s.resources {
			if IsPorts(r) {
				held = append(held, r)
			}
		}
	}
	return held
}

// ChangedAgents returns the agents whose tasks or executors have changed since the last call.
func (t *Tracker) ChangedAgents() []string { return t.changedAgents.Take() }

// KeepBackends copies the backends and job tasks of some nodes from a previous map. After a leader failover, the view
// lacks an agent's tasks until the agent re-registers.
func (t *Tracker) KeepBackends(previous *netmap.Map, nodes map[netmap.NodeID]bool) {
	for name, s := range previous.Services {
		for _, b := range s.Backends {
			if !nodes[b.Node] || s.Kubernetes {
				continue
			}
			kept := &output{backends: []namedBackend{{name, b}}}
			if s.ID == "" {
				kept.labeled = []string{name}
			}
			t.addSource(&source{
				owner: owner{keptSource, string(b.Node)}, id: replica.BackendKey(name, b.Task), service: s.ID, kept: kept,
			})
		}
	}
	for id, job := range previous.JobTasks {
		if nodes[job.Node] {
			t.addSource(&source{owner: owner{keptSource, string(job.Node)}, id: replica.JobTaskKey(id), kept: &output{job: job}})
		}
	}
}

// DropKeptBackends undoes KeepBackends for a node.
func (t *Tracker) DropKeptBackends(id netmap.NodeID) { t.removeSources(owner{keptSource, string(id)}) }

// deriveKept removes the source if its service or isolation no longer exists, so that a new one does not inherit it.
func (t *Tracker) deriveKept(s *source) output {
	o, d := *s.kept, t.definitions[s.service]
	if (s.service != "" && d == nil) || t.hasLostIsolation(o.job) {
		t.removeSource(s.owner, s.id)
		return output{}
	}
	if d != nil {
		o.backends = slices.Clone(o.backends)
		o.backends[0].Locality = netmap.Locality(d.Locality)
	}
	return o
}

// hasLostIsolation reports whether the group of a job task, which may be nil, no longer isolates it.
func (t *Tracker) hasLostIsolation(job *netmap.JobTask) bool {
	if job == nil || job.Group == "" || (job.Compose != nil && job.Compose.MembersOnly) {
		return false
	}
	isolation := t.tenants.IsolationSince(job.Path, job.Group)
	return job.Group != isolation.Group && job.Group != isolation.Explicit
}
