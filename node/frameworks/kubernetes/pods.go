package kubernetes

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/kubernetes/object"
	"muster/node/frameworks/kubernetes/protocol"
)

const (
	// admissionTimeout is how long a pod that has bypassed the extender may stay on its node without a task.
	admissionTimeout = 15 * time.Second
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

	// These fields apply only until the pod is bound.
	queuedAt    time.Time
	candidates  []string  // the nodes that kube-scheduler proposed last
	passedAt    time.Time // when that proposal passed the filter; zero if it did not
	ignoreUntil time.Time // the candidates seem outdated, so no offers are held for them until this time
	preemption  *preemption

	preempted string // why the pod must make room for another one; empty otherwise
}

// request returns the non-revocable resources that a pod needs. A task cannot have none.
func (p *pod) request() amount {
	r := p.Requests()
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
		p.queuedAt = cmp.Or(p.queuedAt, s.now)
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

// syncBoundPod makes sure that a pod on a node has a task of the right size, or deletes the pod. It reports whether
// nothing is left to do.
func (s *Scheduler) syncBoundPod(p *pod) (settled bool) {
	p.candidates, p.preemption = nil, nil
	if p.task != nil && p.task.Node != p.Spec.NodeName {
		s.releaseTask(p)
	}
	n := s.nodes[p.Spec.NodeName]
	switch {
	case p.Terminating():
		return true
	case p.task != nil && p.task.Killed != "":
		s.deletePod(p, p.task.Killed)
	case p.preempted != "":
		s.deletePod(p, p.preempted)
	case p.task != nil && slices.Contains(p.alternatives(), p.task.Amount):
		if !p.task.running {
			s.since("not admitted", p.uid) // a launch that fails does not restart the timeout
		}
		return p.task.running
	case n != nil && n.running():
		s.admitPod(p, n)
	}
	return false
}

// admitPod finds resources for a pod that was bound without the extender, or resized in place.
func (s *Scheduler) admitPod(p *pod, n *node) {
	if p.task != nil {
		// The new task replaces the old one. If both do not fit, a pod that has grown gives up the old one first.
		if !s.launchPod(p, n) && !p.task.Amount.contains(p.request()) && s.lasted("grown", p.uid, retryInterval) {
			s.releaseTask(p)
		}
	} else if s.lasted("not admitted", p.uid, admissionTimeout) {
		s.deletePod(p, cmp.Or(p.failure.message, s.shortage(p.request())))
	} else {
		s.launchPod(p, n)
	}
}

// launchPod launches a pod's task if the offers of its node allow that, and otherwise requests offers.
func (s *Scheduler) launchPod(p *pod, n *node) (launched bool) {
	if !s.reached(p.failure.retryAt) {
		return false
	}
	a := s.agent(n.Agent)
	need, ok := a.available.choose(p.alternatives())
	if !ok {
		s.wantOffers("launch", p.uid)
		if need, ok := a.spare.choose(p.alternatives()); ok {
			a.earmark(need)
		}
		return false
	}
	s.addTask(&task{
		Task: protocol.Task{PodUID: p.uid}, ID: s.newID("pod", p.Namespace+"."+p.Name),
		Node: n.Name, Agent: n.Agent, Amount: need,
	})
	a.launch(n.podTaskInfo(p, a.take(need)))
	return true
}

func (s *Scheduler) deletePod(p *pod, reason string) {
	if !p.Terminating() && s.attempt("delete pod", p.uid) {
		s.emit(DeletePod{Pod: p.Ref(), Reason: reason})
	}
}

// shortage returns the message for resources that have not been offered.
func (s *Scheduler) shortage(need amount) string {
	return fmt.Sprintf("muster has not offered %s to role %s (see muster explain %s)",
		need, s.cluster.Role, s.cluster.FrameworkName())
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
