package kubernetes

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/runner/driver"
	"muster/offers/mesos"
)

// holdsState reports whether deleting a node's Node object would lose pods, their logs or an administrator's settings.
// Such a node is never idle, and is restarted when it has stopped.
func (s *Scheduler) holdsState(n *node) bool {
	return !s.empty(n) || len(s.finishedByNode[n.Name]) > 0 || s.customized(n)
}

// orphaned reports whether a node's agent ID no longer exists, although its machine has not been declared gone. The
// machine returns with a new ID after maintenance.
func (n *node) orphaned() bool { return n.Stopped && n.state == mesos.TaskState_TASK_UNKNOWN }

// keeps reports whether the Node object of a stopped node waits for a restart.
func (s *Scheduler) keeps(n *node) bool {
	switch {
	case s.nodeObjects[n.Name] == nil || n.state == mesos.TaskState_TASK_GONE_BY_OPERATOR:
		return false
	case n.orphaned(): // a volume identifies the machine, or else its host name, which a confined agent could forge
		return s.customized(n) && (s.volumeAgent(n) != "" || n.Labels[confinedLabel] == "")
	}
	return s.cluster.AllMachines || s.holdsState(n)
}

func (s *Scheduler) evacuating(n *node) bool {
	return s.driver.Evacuation(n.Agent) >= driver.Maintenance
}

// syncStoppedNode restarts or removes a node whose container has exited. As for any node that is not ready, Kubernetes
// decides when its pods have waited long enough.
func (s *Scheduler) syncStoppedNode(n *node) {
	if !s.keeps(n) {
		s.removeNode(n)
		return
	}
	reason, leave := s.stopReason(n), n.orphaned() || n.drained || s.evacuating(n)
	var start time.Time
	if leave {
		start, _ = s.since("pods leave", n.ID)
	}
	for _, p := range sorted(s.podsByNode[n.Name]) {
		// A kubelet does not start a terminating pod, so the forced deletion is safe even if it follows the restart.
		if p.Terminating() && s.attempt("force delete", p.uid) {
			s.emit(DeletePod{Pod: p.Ref(), Reason: reason, Force: true})
		} else if !p.IsDaemon() && leave && !s.appearedAfter(p, start) {
			s.deletePod(p, reason)
		}
	}
	if !leave && s.machines[n.Agent] != "" {
		s.retainPods(n.Name)
	}
	// Kubernetes would route to the pods for most of a minute, and the next kubelet would seem ready before it is.
	if s.nodeObjects[n.Name].Ready() {
		if s.attempt("report stop", n.ID) {
			s.emit(ReportNodeStopped{n.Name, reason})
		}
		if !s.lasted("still ready", n.ID, 3*retryInterval) {
			return
		}
	} else {
		s.syncNodeObject(n) // an administrator can set a cordon only after the drain's is gone
	}
	s.restartNode(n)
}

// retainPods keeps Kubernetes from evicting the pods without a controller from a node that does not start although its
// machine is available. Nothing would replace them.
func (s *Scheduler) retainPods(node string) {
	if !s.lasted("start delayed", node, admissionTimeout) {
		return
	}
	for _, p := range sorted(s.podsByNode[node]) {
		if len(p.OwnerReferences) > 0 || p.Terminating() {
			continue
		}
		if tolerations, changed := p.UnlimitedNodeTolerations(); changed && s.attempt("retain", p.uid) {
			s.emit(SetTolerations{p.Ref(), tolerations})
		}
	}
}

func (s *Scheduler) stopReason(n *node) string {
	if f := s.failures[n.Agent]; f != nil && n.state != mesos.TaskState_TASK_KILLED {
		return "node " + n.Name + " has stopped: " + f.message
	}
	return "node " + n.Name + " has stopped"
}

// restartNode launches the successor of a stopped node as soon as its machine is offered.
func (s *Scheduler) restartNode(n *node) {
	agent, byVolume := n.Agent, false
	if n.orphaned() {
		agent, byVolume = cmp.Or(s.volumeAgent(n), s.returnedAgent(n)), s.volumeAgent(n) != ""
	}
	if s.lasted("stopped", n.ID, startTimeout) && s.machines[agent] == "" && !byVolume {
		return // offers would be useless until the machine is available
	}
	s.wantOffers("restart", n.ID)
	a := s.agent(agent)
	if !s.canStartNode(a) || n.orphaned() && !byVolume && preferredNodeName(a.offers[0]) != n.Name ||
		slices.ContainsFunc(sorted(s.nodes), func(other *node) bool { return other != n && other.Agent == agent }) {
		return
	}
	next := &node{Name: n.Name, Agent: agent, Labels: nodeLabels(a.offers[0]), Relabel: n.Relabel}
	for _, key := range slices.AppendSeq(slices.Collect(maps.Keys(n.Labels)), maps.Keys(next.Labels)) {
		if n.Labels[key] != next.Labels[key] && !slices.Contains(next.Relabel, key) {
			next.Relabel = append(next.Relabel, key)
		}
	}
	slices.Sort(next.Relabel)
	s.driver.Untrack(n.ID)
	s.launchNode(next)
	s.relaunchPods(next)
}

// volumeAgent returns the agent that has last offered a node's volumes, or "" if there are none.
func (s *Scheduler) volumeAgent(n *node) string {
	for _, v := range sorted(s.volumes) {
		if v.Node == n.Name {
			return v.Agent
		}
	}
	return ""
}

// returnedAgent returns the agent without a node whose host name is that of an orphaned node, or "".
func (s *Scheduler) returnedAgent(n *node) string {
	for _, id := range s.machinesWithoutNode() {
		if nodeName(s.machines[id], "") == n.Name {
			return id
		}
	}
	return ""
}

// relaunchPods launches the tasks of a restarted node's pods, so that nothing takes their resources during its start.
func (s *Scheduler) relaunchPods(n *node) {
	pods := sorted(s.podsByNode[n.Name])
	slices.SortStableFunc(pods, func(a, b *pod) int { // a pod with a controller can be replaced elsewhere
		return cmp.Or(cmp.Compare(b.Spec.Priority, a.Spec.Priority), len(a.OwnerReferences)-len(b.OwnerReferences))
	})
	for _, p := range pods {
		if p.failure = (failure{}); !p.Terminating() {
			s.launchPod(p, n)
		}
	}
}

// lastRestart returns since when a node with pods has been about to restart, or the zero time. The pods that were already
// waiting then must not take the quota that the node has released.
func (s *Scheduler) lastRestart() (last time.Time) {
	for _, n := range s.nodes {
		if !n.Stopping && n.state != mesos.TaskState_TASK_KILLING ||
			n.readyAt.IsZero() || n.drained || s.evacuating(n) || s.empty(n) {
			continue
		}
		start, _ := s.since("restarting", n.ID)
		if !s.reached(start.Add(nodeGracePeriod+admissionTimeout)) && start.After(last) {
			last = start
		}
	}
	return last
}

// inheritedRestart reports whether a new scheduler has found pods that have lost their tasks, because of a reboot or a
// restored snapshot. As with lastRestart, they briefly take precedence over the pods that were already waiting.
func (s *Scheduler) inheritedRestart() bool {
	for _, p := range s.unsettled {
		if p.Pod != nil && p.Spec.NodeName != "" && !p.Terminating() && !p.IsDaemon() &&
			(p.task == nil || p.task.Killed != "") && !s.appearedAfter(p, s.syncedAt) {
			return !s.reached(s.syncedAt.Add(nodeGracePeriod + admissionTimeout))
		}
	}
	return false
}

// killedAlone reports whether a pod's task was killed on purpose, rather than as a part of a node that will restart.
// The final updates of a node's tasks can arrive in any order.
func (s *Scheduler) killedAlone(t *task) bool {
	n := s.nodes[t.Node]
	return s.evacuating(n) || n.running() && (!t.Exited || s.lasted("killed", t.ID, retryInterval/2))
}
