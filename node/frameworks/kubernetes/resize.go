package kubernetes

import (
	"cmp"
	"fmt"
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

// limitsKey identifies a pod's limits. It is a string because JSON cannot store an infinite number.
func (p *pod) limitsKey() string {
	limits := p.Limits()
	return fmt.Sprintf("cpus:%g;mem:%g", float64(limits.CPU), float64(limits.Memory)/(1<<20))
}

// limitsDiffer reports whether the pod's limits have changed since t was launched.
func (p *pod) limitsDiffer(t *task) bool { return t.Limits != p.limitsKey() }

// syncSize makes the running tasks of a pod match its requests and limits, and reports whether they do.
func (s *Scheduler) syncSize(p *pod, n *node) (settled bool) {
	for _, t := range p.tasks() {
		if t.Limits == "" { // only the pod can supply the limits that a record lacks
			t.Limits = p.limitsKey()
			s.driver.Write(taskKey+t.ID, t)
		}
	}
	if p.ResizePending() {
		if p.allocation().contains(amountFor(p.AllocatedRequests())) {
			return true
		}
	} else if s.releaseSurplus(p); slices.Contains(p.alternatives(), p.allocation()) {
		p.granted = p.Pod
		if !slices.ContainsFunc(p.tasks(), p.limitsDiffer) {
			return true
		}
		s.launchPod(p, n)
		return false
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

// releaseSurplus releases the tasks that a pod does not need. It prefers to keep a single task of the right size,
// and among those one with the right limits.
func (s *Scheduler) releaseSurplus(p *pod) {
	tasks := p.tasks()
	exact := -1
	for i, t := range tasks {
		if slices.Contains(p.alternatives(), t.Amount) && (exact < 0 || p.limitsDiffer(tasks[exact])) {
			exact = i
		}
	}
	for i, t := range tasks {
		if i != exact && (exact >= 0 || p.allocation().minus(t.Amount).contains(p.request())) {
			p.detachTask(t)
			s.releasing[t.ID] = t
		}
	}
}
