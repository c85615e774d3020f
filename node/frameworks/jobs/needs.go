package jobs

import (
	"maps"
	"slices"

	"muster/node/frameworks/placement"
	"muster/offers/tenant"
)

// groupOf returns the group as which a run competes for offers.
func (s *Scheduler) groupOf(r *run) string {
	return s.policy.Directory().QueueOf(tenant.PathOfJob(r.Job), r.spec().role())
}

// waitingTasks lists the next tasks of each queue, in the order of the queues. It first moves the queues whose group has
// changed.
func (s *Scheduler) waitingTasks() (all []placement.Waiting) {
	queues := slices.Collect(maps.Values(s.waiting.queues))
	for _, q := range queues {
		if group := s.groupOf(q.first()); group != q.group {
			s.waiting.countQueue(q, -1)
			q.group = group
			s.waiting.countQueue(q, 1)
		}
		q.turn = 0
	}
	slices.SortFunc(queues, compareQueues)
	for _, q := range queues {
		if r := q.first(); r.template.app != nil {
			all = append(all, placement.Waiting{
				Path: tenant.PathOfJob(r.Job), App: r.template.app, Tasks: r.tasksAtOnce(s.now),
				Images:  s.imageSupport(r),
				Backlog: r.missingTasks(s.now) + q.runs.Len() - 1,
				Request: func() *placement.Request { return s.newRequest(r, &claims{}) },
			})
		}
	}
	return all
}
