package kubernetes

import (
	"maps"
	"time"

	"muster/node/frameworks/runner/driver"
	"muster/offers/mesos"
)

// slowDrain is how long a drain may take before it is reported as a problem.
const slowDrain = 5 * time.Minute

// A node is a Kubernetes node: an executor and its node task, which have the same ID. It is stored before it is
// launched, and until Kubernetes has deleted its Node object and pods. A restart replaces it with one of the same name.
type node struct {
	mirrorState

	Name     string            `json:"name"`
	ID       string            `json:"id"`
	Agent    string            `json:"agent"`
	Image    string            `json:"image"`
	Mirrors  map[string]string `json:"mirrors,omitempty"`
	Labels   map[string]string `json:"labels"`
	Executor executorInfo      `json:"executor"`
	Stopping bool              `json:"stopping,omitempty"` // the node task is being killed
	Stopped  bool              `json:"stopped,omitempty"`
	Relabel  []string          `json:"relabel,omitempty"` // keys of the labels that are outdated on the Node

	state    mesos.TaskState // of the node task
	seenAt   time.Time       // when this scheduler launched or loaded the node
	readyAt  time.Time       // when this scheduler first saw the node ready
	draining string          // why the pods must leave; empty otherwise
	drained  bool            // the node task exited while its machine was being drained

	offeredLabels map[string]string // according to the agent's latest offer; nil if this scheduler has seen none
}

func (n *node) running() bool { return n.state == mesos.TaskState_TASK_RUNNING && !n.Stopping }

func (n *node) schedulable() bool { return n.running() && n.draining == "" }

// active reports whether a node runs pods or is about to.
func (n *node) active() bool {
	return !n.Stopping && n.draining == "" && n.state != mesos.TaskState_TASK_UNREACHABLE
}

func (s *Scheduler) activeNodes() (count int) {
	for _, n := range s.nodes {
		if n.active() {
			count++
		}
	}
	return count
}

// nodeWithID returns the node with the given task or executor ID, or nil if there is none or it has stopped.
func (s *Scheduler) nodeWithID(id string) *node {
	for _, n := range s.nodes {
		if n.ID == id && !n.Stopped {
			return n
		}
	}
	return nil
}

func (s *Scheduler) updateNode(n *node, status *mesos.TaskStatus) {
	if n.state = status.GetState(); !over(n.state) {
		return
	}
	if !n.Stopping && n.state != mesos.TaskState_TASK_KILLED {
		if s.failures[n.Agent] == nil {
			s.failures[n.Agent] = &failure{host: n.Name}
		}
		s.failures[n.Agent].record(s.now, status)
	}
	n.drained = status.GetReason() == mesos.TaskStatus_REASON_AGENT_DRAINING
	s.shutDownExecutor(n.ID, n.Agent)
	s.markStopped(n)
}

// updateStoppedNode records what reconciliation reports about the agent of a stopped node.
func (s *Scheduler) updateStoppedNode(status *mesos.TaskStatus) {
	for _, n := range s.nodes {
		if n.ID == status.GetTaskId().GetValue() && n.Stopped && over(status.GetState()) {
			n.state = status.GetState()
		}
	}
}

func (s *Scheduler) markStopped(n *node) {
	n.Stopping, n.Stopped = true, true
	s.driver.Write(nodeKey+n.Name, n)
	s.driver.Track(n.ID, n.Agent) // reconciliation reveals when the agent is gone
	for _, t := range s.tasks {
		if t.Node == n.Name {
			s.removeTask(t)
		}
	}
}

func (s *Scheduler) stopNode(n *node) {
	if !n.Stopping {
		n.Stopping = true
		s.driver.Write(nodeKey+n.Name, n)
	}
	var policy *mesos.KillPolicy
	if s.cluster.Deleting { // the pods have nothing left to save
		policy = &mesos.KillPolicy{GracePeriod: durationInfo(0)}
	}
	if s.attempt("kill", n.ID) {
		s.driver.KillWithPolicy(n.ID, n.Agent, policy)
	}
}

// syncNodes drains, stops, restarts and removes nodes.
func (s *Scheduler) syncNodes() {
	s.driver.EvacuationChanges(s.now) // expires evacuations; the loop examines every node anyway
	s.continueUpgrade()
	surplus, hasVolumes := s.activeNodes()-s.minNodes(), map[string]bool{}
	for _, v := range s.volumes {
		hasVolumes[v.Node] = true
	}
	idleTime := time.Duration(s.cluster.NodeIdleSeconds * float64(time.Second))
	for _, n := range sorted(s.nodes) {
		s.observeReadiness(n)
		switch n.draining = s.drainReason(n); {
		case n.Stopped:
			s.syncStoppedNode(n)
		case n.state == mesos.TaskState_TASK_UNREACHABLE: // Kubernetes replaces its pods, as for any silent node
		case n.Stopping:
			s.stopNode(n)
		case n.draining != "":
			s.drainNode(n)
		case s.cluster.AllMachines || hasVolumes[n.Name] || s.starting(n) || s.holdsState(n):
			s.syncNodeObject(n)
		case s.lasted("idle", n.ID, idleTime) && surplus > 0:
			surplus--
			s.stopNode(n)
		default:
			s.syncNodeObject(n)
		}
	}
	s.syncUnknownNodes()
	maps.DeleteFunc(s.failures, func(_ string, f *failure) bool { return s.reached(f.retryAt.Add(2 * maxBackoff)) })
}

// observeReadiness records when a node becomes ready. It stops a node whose Node object a user has deleted, because a
// kubelet registers only once.
func (s *Scheduler) observeReadiness(n *node) {
	if n.seenAt.IsZero() {
		n.seenAt = s.now
	}
	switch o := s.nodeObjects[n.Name]; {
	case !n.running():
	case o != nil && o.Ready() && n.readyAt.IsZero():
		n.readyAt = s.now
	case o != nil && !o.Ready():
		s.lasted("not ready", n.ID, startTimeout)
	case o == nil && (!n.readyAt.IsZero() || s.lasted("unregistered", n.ID, startTimeout)):
		s.stopNode(n)
	}
}

// empty reports whether a node has no pods, apart from those of DaemonSets.
func (s *Scheduler) empty(n *node) bool { return s.hasOnly(n, (*pod).IsDaemon) }

// hasOnly reports whether all pods of a node match.
func (s *Scheduler) hasOnly(n *node, match func(*pod) bool) bool {
	for _, p := range s.podsByNode[n.Name] {
		if !match(p) {
			return false
		}
	}
	for _, p := range s.unsettled {
		if p.Pod != nil && !match(p) && p.hasTaskOn(n) { // the binding is on its way
			return false
		}
	}
	return true
}

func (s *Scheduler) drainReason(n *node) string {
	switch evacuation := s.driver.Evacuation(n.Agent); {
	case n.Stopped:
	case evacuation == driver.Drain:
		return "drain"
	case evacuation == driver.Maintenance:
		return "maintenance"
	case n == s.upgrading:
		return "upgrade"
	}
	return ""
}

// drainNode evicts a node's pods within their disruption budgets, and then stops the node. An upgrade leaves the pods
// that no controller would replace, and they restart with the node. Like kubectl drain, it ignores pods that are created
// later, because a controller whose pods name the node would recreate them forever.
func (s *Scheduler) drainNode(n *node) {
	start, _ := s.since("draining", n.ID)
	stays := func(p *pod) bool {
		return p.IsDaemon() || s.appearedAfter(p, start) ||
			!s.evacuating(n) && len(p.OwnerReferences) == 0 && !p.Terminating()
	}
	if s.hasOnly(n, stays) {
		s.stopNode(n)
		return
	}
	s.syncNodeObject(n)
	s.lasted("draining", n.ID, slowDrain)
	for _, p := range sorted(s.podsByNode[n.Name]) {
		if !stays(p) && !p.Terminating() && s.attempt("evict", p.uid) {
			s.emit(EvictPod{p.Ref()})
		}
	}
}

// removeNode deletes the Node object of a stopped node, and then its pods, so that DaemonSets do not recreate theirs.
func (s *Scheduler) removeNode(n *node) {
	if o := s.nodeObjects[n.Name]; o != nil {
		if s.attempt("delete node", o.UID) {
			s.emit(DeleteNode{o.Name, o.UID, o.Version})
		}
		return
	}
	for _, p := range sorted(s.podsByNode[n.Name]) {
		if s.attempt("force delete", p.uid) {
			s.emit(DeletePod{Pod: p.Ref(), Reason: s.stopReason(n), Force: true})
		}
	}
	// A controller whose pods name the node would recreate them forever.
	if len(s.podsByNode[n.Name]) == 0 || s.lasted("removing", n.ID, 3*retryInterval) {
		delete(s.nodes, n.Name)
		s.driver.Untrack(n.ID)
		s.driver.Write(nodeKey+n.Name, nil)
		s.driver.Revive() // the agent can have a node again
	}
}
