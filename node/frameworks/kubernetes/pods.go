package kubernetes

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/kubernetes/protocol"
	"muster/offers/tenant"
)

const (
	// admissionTimeout is how long a pod that has bypassed the extender may stay on its node without a task.
	admissionTimeout = 15 * time.Second
	// readmissionTimeout is the same for a pod that has restarted with its node, and may have files there.
	readmissionTimeout = 3 * time.Minute
	// bindingTimeout is how long a task is kept for a pod whose binding has not appeared.
	bindingTimeout = 30 * time.Second
)

// A BestEffort pod requests nothing. These amounts limit how many of them an agent's revocable resources admit.
const (
	bestEffortCPUs = 100
	bestEffortMem  = 32 * mib
)

// A pod is the scheduler's state for one Kubernetes pod.
type pod struct {
	*object.Pod // nil if the pod has finished, was deleted, or has not been observed yet
	uid         string
	task        *task
	failure     failure
	queuedAt    time.Time // of the first pass that examined the pod

	extraTasks []*task     // added by a resize, or not yet released by the previous leader
	granted    *object.Pod // the last version whose requests the tasks covered; nil if this scheduler has seen none

	review        *Review
	reviewedAt    time.Time
	agentInactive bool // according to the last review of a bound pod without a task

	// These fields apply only until the pod is bound.
	candidates  []string  // the nodes that kube-scheduler proposed last
	passedAt    time.Time // when that proposal passed the filter; zero if it did not
	ignoreUntil time.Time // the candidates seem outdated, so no offers are held for them until this time
	preemption  *preemption
	group       *tenant.Settings // nil if the namespace has no group
	overQuota   error            // why the group's quota does not admit the pod

	preempted string // why the pod must be deleted for lack of resources; empty otherwise
	rejected  string // the same for a pod that must fail instead
}

// request returns the non-revocable resources that a pod needs.
func (p *pod) request() amount {
	r := p.Requests()
	if p.ResizePending() { // the node reports these values, so they must not raise the request
		allocated := p.AllocatedRequests()
		r.CPU, r.Memory = min(r.CPU, allocated.CPU), min(r.Memory, allocated.Memory)
	}
	return amountFor(r)
}

// amountFor returns the size of a task for the given requests. A task cannot have no resources.
func amountFor(r object.ResourceList) amount {
	return amount{cpus: max(r.CPU.Milli(), 1), mem: max(r.Memory.MiB(), 1) * mib}
}

// alternatives returns the amounts on which a pod can run, in order of preference.
func (p *pod) alternatives() []amount {
	if p.Status.QOSClass != "BestEffort" || p.IsDaemon() || len(p.Claims()) > 0 {
		return []amount{p.request()}
	}
	return []amount{
		{revocableCPUs: bestEffortCPUs, revocableMem: bestEffortMem},
		{revocableCPUs: bestEffortCPUs, mem: mib},
		p.request(),
	}
}

// syncPods gives each pod that has a node a task, and releases the tasks of the others. It returns the pods that still
// need a node, most urgent first.
func (s *Scheduler) syncPods() (waiting []*pod) {
	var queue []*pod
	for uid, p := range s.unsettled {
		if p.Pod == nil {
			s.releaseTask(p)
			delete(s.pods, uid)
			delete(s.unsettled, uid)
			continue
		}
		p.queuedAt, p.group = cmp.Or(p.queuedAt, s.now), s.settingsOf(p.Namespace)
		queue = append(queue, p)
	}
	slices.SortFunc(queue, func(a, b *pod) int {
		return cmp.Or(
			cmp.Compare(b.Spec.Priority, a.Spec.Priority), a.queuedAt.Compare(b.queuedAt), cmp.Compare(a.uid, b.uid))
	})
	for _, p := range queue {
		switch r := s.requests[p.uid]; {
		case p.Spec.NodeName != "":
			if s.syncBoundPod(p) {
				delete(s.unsettled, p.uid)
			}
		case p.task != nil && p.task.Killed != "":
			s.deletePod(p, p.task.Killed)
		case r != nil && r.node != "":
			s.bindPod(p, r)
		case r == nil && p.task != nil:
			if s.lasted("unbound", p.task.ID, bindingTimeout) {
				s.releaseTask(p)
			}
		case !p.Terminating() && len(p.Spec.SchedulingGates) == 0:
			waiting = append(waiting, p)
		}
	}
	return waiting
}

// syncBoundPod makes sure that a pod on a node has tasks of the right size. It reports whether nothing is left to do.
func (s *Scheduler) syncBoundPod(p *pod) (settled bool) {
	p.candidates, p.preemption = nil, nil
	s.keepTasksOn(p, p.Spec.NodeName)
	s.recordCompanions(p)
	n := s.nodes[p.Spec.NodeName]
	switch {
	case p.Terminating():
		return true
	case p.task != nil && p.task.Killed != "":
		if s.killedAlone(p.task) {
			s.deletePod(p, p.task.Killed)
		}
	case p.preempted != "":
		s.deletePod(p, p.preempted)
	case p.rejected != "" && p.task == nil:
		s.failPod(p)
	case slices.ContainsFunc(p.tasks(), func(t *task) bool { return !t.running }):
		// A launch that fails does not restart the timeouts.
		s.keep("not admitted", p.uid)
		s.keep("oversized", p.uid)
	case n == nil || !n.running():
	case p.task != nil:
		p.agentInactive = false
		return s.syncSize(p, n)
	case s.volumeObstacle(p) == "": // a task would keep its node from installing another copy
		s.admitPod(p, n)
	}
	return false
}

// admitPod finds resources for a pod that was bound without the extender. If the machine or the quota is full, it
// deletes the pod, just as a kubelet rejects a pod that does not fit. A restarted pod that no controller would replace
// fails instead.
func (s *Scheduler) admitPod(p *pod, n *node) {
	timeout := readmissionTimeout
	if s.appearedAfter(p, n.seenAt) {
		timeout = admissionTimeout
	}
	if !s.lasted("not admitted", p.uid, timeout) {
		s.launchPod(p, n)
		return
	}
	switch review := s.takeReview(p, n); {
	case review == nil:
	case !review.Active[n.Agent] || p.agentInactive: // an agent that has returned gets the full time
		p.agentInactive = !review.Active[n.Agent]
		s.forget("not admitted", p.uid)
		s.admitPod(p, n)
	case timeout == readmissionTimeout && len(p.OwnerReferences) == 0:
		p.rejected = cmp.Or(p.failure.message, s.shortage(p.request()))
		s.failPod(p)
	default:
		p.preempted = cmp.Or(p.failure.message, s.shortage(p.request()))
		s.deletePod(p, p.preempted)
	}
}

// appearedAfter reports whether this scheduler first observed a pod after t.
func (s *Scheduler) appearedAfter(p *pod, t time.Time) bool {
	return cmp.Or(p.queuedAt, s.now).After(t)
}

// launchPod launches a pod's task if the offers of its node allow that, and otherwise requests offers.
func (s *Scheduler) launchPod(p *pod, n *node) (launched bool) {
	return s.launchTask(p, n, p.alternatives())
}

// launchTask is like launchPod, for a task with the first of the given sizes that is offered.
func (s *Scheduler) launchTask(p *pod, n *node, sizes []amount) (launched bool) {
	if !s.reached(p.failure.retryAt) {
		return false
	}
	a := s.agent(n.Agent)
	need, ok := a.available.choose(sizes)
	if !ok {
		s.wantOffers("launch", p.uid)
		if need, ok := a.spare.choose(sizes); ok {
			a.earmark(need)
		}
		return false
	}
	t := &task{
		Task: protocol.Task{PodUID: p.uid}, ID: s.newID("pod", p.Namespace+"."+p.Name),
		Node: n.Name, Agent: n.Agent, Amount: need, Limits: p.limitsKey(),
	}
	s.keepTasksOn(p, n.Name)
	s.addTask(t)
	a.launch(s.podTaskInfo(p, t, a.take(need)))
	return true
}

func (s *Scheduler) deletePod(p *pod, reason string) {
	if !p.Terminating() && s.attempt("delete pod", p.uid) {
		s.emit(DeletePod{Pod: p.Ref(), Reason: reason})
	}
}

func (s *Scheduler) failPod(p *pod) {
	if s.attempt("fail pod", p.uid) {
		s.emit(FailPod{p.Ref(), p.rejected})
	}
}

// shortage returns the message for resources that have not been offered.
func (s *Scheduler) shortage(need amount) string {
	return fmt.Sprintf("muster has not offered %s to role %s (see muster kubernetes show %s)",
		need, s.cluster.Role, s.cluster.Name)
}

// ImagesOn returns the current images of the pods that have a task on an agent. A task names only those of its launch.
func (s *Scheduler) ImagesOn(agent string) (images []string) {
	for _, n := range s.nodes {
		if n.Agent != agent {
			continue
		}
		for _, p := range s.podsByNode[n.Name] {
			if p.hasTaskOn(n) && !p.Terminating() {
				images = append(images, p.Images()...)
			}
		}
	}
	slices.Sort(images)
	return slices.Compact(images)
}
