package jobs

import (
	"iter"
	"maps"
	"slices"
	"strconv"

	"muster/node/frameworks/placement"
	"muster/node/netmap/dnsname"
)

// The tasks of a run with startTogether form one program, so an attempt consists of one task for each item. When one of
// them ends without success, the others are stopped, and the next attempt launches all items again.

// stopBrokenAttempt kills the remaining tasks of an attempt that lacks a task. They are removed when they have ended,
// whatever their exit status, so they count neither as failures nor as results.
func (s *Scheduler) stopBrokenAttempt(r *run) {
	if r.spec().StartTogether && r.tasks.count(slotActive) > 0 && r.tasks.count(^(slotActive|slotSucceeded)) > 0 {
		s.killActiveTasks(r)
	}
}

// tasksOfNextAttempt returns the number of items, or 0 while the previous attempt may still have tasks.
func (r *run) tasksOfNextAttempt(missing slotState) int {
	if r.tasks.count(missing) == 0 || r.tasks.count(^(missing|slotSucceeded)) > 0 {
		return 0
	}
	return len(r.tasks.slots)
}

// beginAttempt discards the successes of the previous attempt, and makes its failure count for all items.
func (s *Scheduler) beginAttempt(r *run) {
	for t := range r.tasks.all() {
		if t.Status == Success {
			s.removeTask(r, t)
		}
	}
	failures := slices.MaxFunc(r.tasks.slots, func(a, b slot) int { return a.failures - b.failures }).failures
	for i := range r.tasks.slots {
		r.tasks.slots[i].failures = failures
	}
}

// itemsToLaunch returns the numbers of the items that need a task now. The caller must add each item's task before it
// continues. Tasks that start together are in ascending order, because the others need the name of the first.
func (s *Scheduler) itemsToLaunch(r *run) iter.Seq[int] {
	missing, _ := r.classifySlots(s.now)
	if r.spec().StartTogether && r.missingTasks(s.now) > 0 {
		s.beginAttempt(r)
		return slices.Values(slices.Sorted(r.tasks.numbers(missing)))
	}
	return func(yield func(int) bool) {
		for number := range r.tasks.numbers(missing) {
			if r.missingTasks(s.now) == 0 || !yield(number) {
				return
			}
		}
	}
}

// newInstance returns the ID and environment of an item's next task, which will run on the given agent.
func (r *run) newInstance(number int, uuid, agent string) *placement.Instance {
	i := newInstance(r.Job, r.ID, number, uuid)
	i.Env["MUSTER_TASK_COUNT"] = strconv.Itoa(r.spec().count())
	if r.spec().StartTogether {
		first := Task{ID: i.Task, Agent: agent}
		if number > 0 && len(r.tasks.slots[0].attempts) > 0 {
			first = r.tasks.newest(0).Task
		}
		// The name is that of one task, so a cached address never leads to an earlier attempt or to another run.
		name := dnsname.UniqueName(dnsname.SanitizeLabel(r.Job), first.ID, first.Agent)
		i.Env["MUSTER_FIRST_TASK_HOST"] = name + ".metronome.mesos"
	}
	if r.template.def.readsResults() {
		i.Labels[InputsLabel] = "true"
	}
	maps.Copy(i.Env, r.Parameters)
	return i
}
