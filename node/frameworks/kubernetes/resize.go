package kubernetes

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/kubernetes/object"
)

// The kubelet resizes a pod without consulting a scheduler, and a task cannot change its size. A resized pod therefore
// gets another task. It never releases resources that it still needs, because another framework could take them.

// resizeTimeout is how long a pod may be larger than its tasks before the resize is reverted.
const resizeTimeout = 10 * time.Second

// tasks returns all tasks of a pod.
func (p *pod) tasks() []*task {
	if p.task == nil {
		return nil
	}
	return append([]*task{p.task}, p.extraTasks...)
}

// allocation returns the resources of a pod's tasks.
func (p *pod) allocation() (sum amount) {
	for _, t := range p.tasks() {
		sum = sum.plus(t.Amount)
	}
	return sum
}

// detachTask removes t from the pod's tasks, if it is one of them.
func (p *pod) detachTask(t *task) {
	rest := slices.DeleteFunc(p.tasks(), func(other *task) bool { return other == t })
	if p.task, p.extraTasks = nil, nil; len(rest) > 0 {
		p.task, p.extraTasks = rest[0], rest[1:]
	}
}

// syncSize makes the running tasks of a pod match its requests, and reports whether they do.
func (s *Scheduler) syncSize(p *pod, n *node) (settled bool) {
	if p.ResizePending() {
		if p.allocation().contains(amountFor(p.AllocatedRequests())) {
			return true
		}
	} else if s.releaseSurplus(p); slices.Contains(p.alternatives(), p.allocation()) {
		p.granted = p.Pod
		return true
	} else if p.allocation().contains(p.request()) { // the pod has shrunk
		p.granted = p.Pod
		s.launchPod(p, n)
		return false
	}
	expired, missing := s.lasted("oversized", p.uid, resizeTimeout), p.request().minus(p.allocation())
	if missing != (amount{}) && s.launchTask(p, n, []amount{p.request(), missing}) {
		return false
	}
	if held := p.allocation(); expired && s.attempt("revert resize", p.uid) {
		limit := object.ResourceList{CPU: object.Quantity(units(held[cpus])), Memory: object.Quantity(held[mem] / mib << 20)}
		s.emit(RevertResize{
			Pod: p.Ref(), Spec: cmp.Or(p.granted, p.Pod).ShrunkTo(limit),
			Reason: "the pod keeps " + held.String() + ", because " + s.shortage(amountFor(p.Requests())),
		})
	}
	return false
}

// releaseSurplus releases the tasks that a pod does not need. It prefers to keep a single task of the right size.
func (s *Scheduler) releaseSurplus(p *pod) {
	tasks := p.tasks()
	exact := slices.IndexFunc(tasks, func(t *task) bool { return slices.Contains(p.alternatives(), t.Amount) })
	for i, t := range tasks {
		if i != exact && (exact >= 0 || p.allocation().minus(t.Amount).contains(p.request())) {
			p.detachTask(t)
			s.releasing[t.ID] = t
		}
	}
}
