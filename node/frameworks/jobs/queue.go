package jobs

import (
	"cmp"
	"container/list"
	"fmt"
	"time"

	"muster/node/frameworks/placement"
)

// waitingRuns holds the runs that need offers.
type waitingRuns struct {
	revocable int                        // number of queues of revocable runs
	queues    map[string]*queue          // queues by key; empty queues are removed
	owners    map[owner]*ownerDemand     // those that have queues
	tickets   int64                      // last sequence number assigned to a waiting run
	nodes     map[string]*placement.Node // all agents that have been offered, by ID
}

// owner identifies the runs that priorities order: those of one group in one role.
type owner struct{ role, group string }

func compareOwners(a, b owner) int {
	return cmp.Or(cmp.Compare(a.role, b.role), cmp.Compare(a.group, b.group))
}

// roles returns the roles that have queues, with repetitions.
func (w *waitingRuns) roles() (all []string) {
	for o := range w.owners {
		all = append(all, o.role)
	}
	return all
}

// ownerDemand counts the queues of one owner.
type ownerDemand struct {
	lastServed int64 // a ticket from the last time that one of the queues got resources
	byPriority map[int]int
	together   int // queues of runs whose tasks start together
}

// needsRounds reports whether the owner's offers must be collected in rounds.
func (d *ownerDemand) needsRounds() bool { return d.together > 0 || len(d.byPriority) > 1 }

// countQueue adds change, which is 1 or -1, to the counts for a queue.
func (w *waitingRuns) countQueue(q *queue, change int) {
	d := w.owners[q.owner]
	if d == nil {
		d = &ownerDemand{byPriority: map[int]int{}}
		w.owners[q.owner] = d
	}
	w.revocable += change * oneIf(q.revocable)
	d.together += change * oneIf(q.together)
	if d.byPriority[q.priority] += change; d.byPriority[q.priority] == 0 {
		delete(d.byPriority, q.priority)
	}
	if len(d.byPriority) == 0 {
		delete(w.owners, q.owner)
	}
}

// queue holds waiting runs that have the same priority and requirements, in the order of their tickets. If
// the first run does not fit an offer, the other runs are not tried. A long backlog therefore does not slow down offer
// handling.
type queue struct {
	key string
	owner
	turn      int64 // ownerDemand.lastServed at the start of a batch
	priority  int
	together  bool
	revocable bool
	runs      list.List         // elements are *run
	refusal   string            // why the last offers were unsuitable
	shortage  placement.Refusal // the one that refusal describes, if any
	overQuota bool              // the first run waits for its group's quota
}

func (q *queue) first() *run { return q.runs.Front().Value.(*run) }

func (q *queue) explain(holders placement.Holders) string {
	if q.overQuota || q.shortage.Agent == "" {
		return q.refusal
	}
	return q.refusal + holders.Of(q.shortage)
}

// queueHeap orders an owner's queues by priority, and then by their longest-waiting run. Owners take turns at the
// offers that are for no particular group.
type queueHeap []*queue

func (h queueHeap) Len() int      { return len(h) }
func (h queueHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *queueHeap) Push(q any)   { *h = append(*h, q.(*queue)) }

func (h queueHeap) Less(i, j int) bool { return compareQueues(h[i], h[j]) < 0 }

func compareQueues(a, b *queue) int {
	return cmp.Or(oneIf(a.revocable)-oneIf(b.revocable), // a revocable run must not claim nodes ahead of others (I13)
		cmp.Compare(a.turn, b.turn), cmp.Compare(a.group, b.group),
		cmp.Compare(b.priority, a.priority), cmp.Compare(a.first().ticket, b.first().ticket))
}

func (h *queueHeap) Pop() any {
	q := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return q
}

// setWaiting adds a run to the matching queue of runs that wait for offers, or removes the run from its queue.
func (s *Scheduler) setWaiting(r *run, waiting bool) {
	if !waiting {
		s.dequeue(r)
		s.releaseQuotaClaim(r)
		r.avoidUntil, r.claim, r.exchange = time.Time{}, claim{}, exchange{}
		return
	}
	if r.queue == nil {
		s.waiting.tickets++
		r.ticket = s.waiting.tickets
		if r.since = s.now; len(r.job.failedAgents) > 0 {
			r.avoidUntil = s.now.Add(avoidPeriod)
		}
	}
	key := r.queueKey(s.now)
	if r.queue != nil && r.queue.key == key {
		return
	}
	s.dequeue(r)
	if s.waiting.queues[key] == nil {
		q := &queue{key: key, owner: owner{r.spec().role(), s.groupOf(r)}, priority: r.spec().Priority,
			together: r.spec().StartTogether, revocable: r.spec().Revocable}
		s.waiting.queues[key] = q
		s.waiting.countQueue(q, 1)
		// Revive offers only when a queue is created. If the queue already existed, the offers that were declined for
		// its other runs do not fit this run either.
		s.driver.Revive()
	}
	r.queue = s.waiting.queues[key]
	// A run that changes queues keeps its ticket. It is usually the oldest run, because it was being served.
	if r.queue.runs.Len() > 0 && r.ticket < r.queue.first().ticket {
		r.position = r.queue.runs.PushFront(r)
	} else {
		r.position = r.queue.runs.PushBack(r)
	}
}

// queueKey returns the key of the queue for a run. A run gets a separate queue if it may reject an offer that similar
// runs would accept, or the other way around. Otherwise one of them would block the runs behind it.
func (r *run) queueKey(now time.Time) string {
	key := fmt.Sprintf("%s %s %d", r.template.shape, r.template.quotaKey, r.spec().Priority)
	if r.spec().StartTogether {
		key += fmt.Sprint(" together ", r.missingTasks(now))
	}
	if r.hasActiveTasks() {
		key += " run " + r.ID
	} else if now.Before(r.avoidUntil) {
		key += " job " + r.Job
	}
	if r.limitedByImage {
		key += fmt.Sprint(" images ", placement.ImagesOf(r.template.app))
	}
	return key
}

func (s *Scheduler) dequeue(r *run) {
	if q := r.queue; q != nil {
		if q.runs.Remove(r.position); q.runs.Len() == 0 {
			delete(s.waiting.queues, q.key)
			s.waiting.countQueue(q, -1)
		}
		r.queue, r.position = nil, nil
	}
}

// waitReason explains why a run's missing tasks have not been launched, or returns "" if none are missing.
func (r *run) waitReason(holders placement.Holders) string {
	switch {
	case r.queue != nil && r.queue.refusal != "" && r.rejection != "":
		return r.queue.explain(holders) + "; earlier, " + r.rejection
	case r.queue != nil && r.queue.refusal != "":
		return r.queue.explain(holders)
	case r.rejection != "":
		return "waiting to try again; " + r.rejection
	case r.queue != nil:
		return "waiting for an offer" + holders.Of(placement.Refusal{})
	case r.tasks.len() == 0:
		return "waiting for an offer"
	case r.tasks.count(slotDelayed&^r.fatal) > 0:
		return "waiting to restart after a failure"
	case len(r.tasks.unreachable) > 0:
		return "waiting for the unreachable node " + r.unreachableHost() + ", on which it may still be running"
	}
	return ""
}
