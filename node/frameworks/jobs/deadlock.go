package jobs

import (
	"slices"
	"time"

	"muster/node/frameworks/placement"
)

// A run with startTogether is incomplete if it has lost some of its tasks and waits to replace them. Its other tasks
// are probably waiting for the missing ones, so they hold their resources without ever finishing. That happens
// only in clusters without the default versions.RelatedTasks. In the others, such a run stops its tasks (together.go).

// deadlockTimeout is how long an incomplete run may block another run with startTogether.
const deadlockTimeout = time.Minute

// prospect is the condition under which a waiting run would fit. Higher values are better.
type prospect int

const (
	fitsNever           prospect = iota
	fitsAfterIncomplete          // when incomplete runs have stopped too
	fitsAfterOthers              // when the other job tasks of its role have finished
)

// outlook is the best prospect that a run has had in its recent rounds. A single round can miss resources.
type outlook struct {
	prospect  prospect
	confirmed time.Time
}

func (r *run) incomplete() bool { return r.queue != nil && r.queue.together && r.hasActiveTasks() }

// updateOutlook records the prospect of a run with startTogether that did not fit the batch.
func (s *Scheduler) updateOutlook(r *run, batch *placement.Batch, c *claims) {
	fitsAfter := func(finished func(*run) bool) bool {
		drained, count := s.afterRuns(r, batch, finished), r.tasksAtOnce(s.now)
		return drained.Covers(r.template.app, count) &&
			s.includeUnoffered(r, drained, c).Plan(s.newRequest(r, &claims{}), count).Instances == count
	}
	now := fitsNever
	if fitsAfter(func(other *run) bool { return r.sharesRole(other) && !other.incomplete() }) {
		now = fitsAfterOthers
	} else if fitsAfter(func(other *run) bool { return other != r && (r.sharesRole(other) || other.incomplete()) }) {
		now = fitsAfterIncomplete
	}
	if now >= r.outlook.prospect || s.now.Sub(r.outlook.confirmed).Abs() > claimGrace {
		r.outlook = outlook{now, s.now}
	}
}

func (s *Scheduler) hasIncompleteRuns() bool {
	for _, q := range s.waiting.queues {
		if q.first().incomplete() {
			return true
		}
	}
	return false
}

// breakDeadlock stops the remaining tasks of one incomplete run, if another run cannot start while incomplete runs hold
// their resources. The stopped run starts again when all of its tasks fit.
func (s *Scheduler) breakDeadlock() {
	if s.now.Sub(s.lastDeadlock).Abs() < deadlockTimeout {
		return
	}
	var blocked, victims []*queue
	for _, q := range s.waiting.queues {
		r := q.first()
		if r.outlook.prospect == fitsAfterIncomplete {
			blocked = append(blocked, q)
		}
		if r.incomplete() && r.outlook.prospect != fitsAfterOthers && s.now.Sub(r.since) >= deadlockTimeout {
			victims = append(victims, q)
		}
	}
	if len(blocked) == 1 {
		victims = slices.DeleteFunc(victims, func(q *queue) bool { return q == blocked[0] })
	}
	if len(blocked) == 0 || len(victims) == 0 {
		return
	}
	r := slices.MaxFunc(victims, compareQueues).first()
	s.lastDeadlock = s.now
	r.rejection = "its remaining tasks were stopped, because the missing ones did not fit"
	s.killActiveTasks(r)
	s.markDirty(r)
}
