package jobs

import (
	"slices"
	"time"
)

// deadlockTimeout is how long a run with startTogether may hold resources while some of its tasks are missing, if
// another such run is waiting. The remaining tasks are probably waiting for the missing ones.
const deadlockTimeout = time.Minute

// breakDeadlock stops the remaining tasks of one run with startTogether that has lost tasks and cannot replace them. The
// run starts again when all of its tasks fit.
func (s *Scheduler) breakDeadlock() {
	var incomplete []*queue
	waiting := 0
	for _, q := range s.waiting.queues {
		waiting += oneIf(q.together)
		if r := q.first(); q.together && r.hasActiveTasks() && s.now.Sub(r.since) >= deadlockTimeout {
			incomplete = append(incomplete, q)
		}
	}
	if len(incomplete) == 0 || waiting < 2 || s.now.Sub(s.lastDeadlock).Abs() < deadlockTimeout {
		return
	}
	r := slices.MaxFunc(incomplete, compareQueues).first()
	if len(incomplete) == 1 && len(r.claim.agents) > 0 { // it waits only for tasks that will finish
		return
	}
	s.lastDeadlock = s.now
	r.rejection = "its remaining tasks were stopped, because the missing ones did not fit"
	s.killActiveTasks(r)
	s.markDirty(r)
}
