package jobs

import (
	"cmp"
	"container/heap"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/extension/tasklabel"
)

const (
	// maxFailedAgents is the maximum number of task failures whose agents are recorded per job.
	maxFailedAgents = 32
	// avoidPeriod is the maximum time for which a run declines offers from agents where tasks of its job have failed.
	avoidPeriod = 10 * time.Second
)

// recordOutcome tracks the agents on which a job's tasks have failed. A success on an agent clears its failures.
// Failures do not expire, because the next run may be a day or a month later. j may be nil.
func (j *job) recordOutcome(t *Task) {
	switch {
	case j == nil:
	case t.Status == Success:
		j.failedAgents = slices.DeleteFunc(j.failedAgents, func(agent string) bool { return agent == t.Agent })
	case t.Status == Failed && t.Killed.IsZero() && !t.Lost:
		j.recordFailure(t.Agent)
	}
}

// recordFailure counts a failed or rejected task against its agent. j may be nil.
func (j *job) recordFailure(agent string) {
	if j != nil {
		j.failedAgents = append(j.failedAgents[max(0, len(j.failedAgents)+1-maxFailedAgents):], agent)
	}
}

// excludeBrokenAgents extends an exclusion, which may be nil, for items that have failed before. An agent on which
// everything fails is always free, and would use up their attempts while the other agents are busy with the run.
func (r *run) excludeBrokenAgents(exclude func(agent string) string) func(agent string) string {
	const failuresInRow = 8
	failures, othersWork := map[string]int{}, false
	for _, agent := range r.job.failedAgents {
		failures[agent]++
	}
	for t := range r.tasks.active {
		if othersWork = failures[t.Agent] < failuresInRow; othersWork {
			break
		}
	}
	return func(agent string) string {
		switch {
		case othersWork && failures[agent] >= failuresInRow:
			return "the job's tasks keep failing there"
		case exclude != nil:
			return exclude(agent)
		}
		return ""
	}
}

// placeRuns launches the tasks of waiting runs in the order of their queues, and declines the rest of the offers.
// round is the owner whose round has collected the batch, or nil.
func (s *Scheduler) placeRuns(batch *placement.Batch, round *owner) {
	batch.ExplainOversubscription(s.policy)
	offered, roles := make(map[string]bool, len(batch.Offers())), map[string]bool{}
	for _, o := range batch.Offers() {
		s.waiting.nodes[o.Node.Agent], offered[o.Node.Agent], roles[o.Role] = o.Node, true, true
	}
	queues := s.eligibleQueues(batch.Group(), roles, round)
	claimed := &claims{byAgent: map[string]*run{}}
	for heap.Init(&queues); len(queues) > 0; {
		q := heap.Pop(&queues).(*queue)
		r := q.first()
		if r.lostTaskMayReport(offered) {
			s.awaitLostTasks(r)
		}
		demand, active := s.waiting.owners[q.owner], len(r.tasks.active)
		complete := s.launchMissingTasks(r, batch, claimed)
		if len(r.tasks.active) > active {
			s.waiting.tickets++
			demand.lastServed = s.waiting.tickets
			s.endTurn(r)
		}
		if !complete && s.separateByImage(r) {
			if q.runs.Len() > 0 { // the next run may have another image
				heap.Push(&queues, q)
			}
			continue
		}
		if !complete {
			if r.template.spreads && r.hasActiveTasks() && q.runs.Len() > 1 { // the next run may still fit these offers
				s.setWaiting(r, true)
				heap.Push(&queues, q)
			}
			if q.overQuota { // free nodes would not help
				continue
			}
			if round == nil || *round != q.owner {
				if batch.Group() != "" && demand.needsRounds() {
					s.claimAgents(r, batch, claimed)
				}
				continue
			}
			if s.exchangeOffers(r, batch, claimed) {
				return
			}
			s.claimAgents(r, batch, claimed)
			continue
		}
		if s.setWaiting(r, false); q.runs.Len() > 0 {
			heap.Push(&queues, q)
		}
	}
	s.driver.Call(batch.Calls()...)
}

// eligibleQueues returns the queues that may use offers to the given roles. Offers for a group are only for its queues.
// Others are for the owner of the round, which may be nil, and for the owners that need no rounds.
func (s *Scheduler) eligibleQueues(group string, roles map[string]bool, round *owner) (queues queueHeap) {
	for _, q := range s.waiting.queues { // map order is irrelevant: queues sort by unique tickets
		demand := s.waiting.owners[q.owner]
		if group != "" && (q.group != group || !roles[q.role]) {
			continue
		}
		if group != "" || round != nil && *round == q.owner || roles[q.role] && !demand.needsRounds() {
			q.turn, queues = demand.lastServed, append(queues, q)
		}
	}
	return queues
}

// lostTaskMayReport reports whether a status update for a lost task is expected because the task's agent has
// reconnected. The task may have succeeded in the meantime, and the agent's offers can arrive before its status
// updates.
func (r *run) lostTaskMayReport(offered map[string]bool) bool {
	if !r.awaitUntil.IsZero() {
		return false
	}
	for number := range r.tasks.numbers(slotAnyLost) {
		if offered[r.tasks.newest(number).Agent] {
			return true
		}
	}
	return false
}

// launchMissingTasks launches the tasks that a run still needs, and reports whether all of them are now launched.
func (s *Scheduler) launchMissingTasks(r *run, batch *placement.Batch, claimed *claims) bool {
	defer s.recordUsage(r)
	together := r.spec().StartTogether
	ahead := s.runAheadInQuota(r, batch, claimed)
	if together && (!s.chargeQuota(r, r.missingTasks(s.now), ahead) || !s.allTasksFit(r, batch, claimed)) {
		return false
	}
	defer s.trimTasks(r)
	request := s.newRequest(r, claimed)
	exclude := request.Exclude
	for number := range s.itemsToLaunch(r) {
		if !together && r.tasks.slots[number].failures > 0 {
			request.Exclude = r.excludeBrokenAgents(exclude)
		}
		if !together && !s.chargeQuota(r, 1, ahead) {
			return false
		}
		offer := batch.Choose(request)
		if offer == nil {
			if why := r.queue.recordRefusal(request); why != "" {
				r.queue.refusal = "waiting for a suitable node; " + why
			}
			return false
		}
		if s.proposeNode(r, offer.Node.Agent) {
			return false
		}
		instance := r.newInstance(number, s.driver.UUID(), offer.Node.Agent)
		instance.Quota = s.quotaOf(r)
		if r.template.def.defaultsToBatch() {
			instance.Labels[tasklabel.CPUClass] = tasklabel.BatchClass
		}
		s.addCopiesLabel(r, instance.Labels, offer.Node.Agent)
		if err := batch.Launch(request, offer, instance); err != nil {
			s.quarantine(r, err)
			return true
		}
		t := r.tasks.add(Task{
			ID: instance.Task, Number: number, Agent: instance.Agent, Host: instance.Host,
			Status: Starting, Staged: s.now,
		})
		if r.template.spreads {
			t.Attributes = offer.Node.ConstraintValues(r.template.app.Constraints)
		}
		if limit := r.spec().MaxRunTime; limit > 0 && r.RunUntil.IsZero() {
			r.RunUntil = s.now.Add(definition.Duration(limit))
		}
		r.rejection = ""
		s.trackTask(r, t)
		s.markTaskChanged(r, t)
	}
	return true
}

// allTasksFit reports whether all missing tasks of a run fit the batch. If not, it records the reason.
func (s *Scheduler) allTasksFit(r *run, batch *placement.Batch, claimed *claims) bool {
	request, missing := s.newRequest(r, claimed), r.missingTasks(s.now)
	fit := batch.Plan(request, missing).Instances
	if fit < missing {
		r.queue.refusal = fmt.Sprintf("waiting until all tasks fit, now %d of %d; %s", fit, missing,
			cmp.Or(r.queue.recordRefusal(request), "nothing is offered to the role "+r.queue.role))
	}
	return fit == missing
}

func (s *Scheduler) newRequest(r *run, claimed *claims) *placement.Request {
	request := &placement.Request{
		App: s.withSecrets(r.template), Nodes: s.waiting.nodes, Refusals: map[string]placement.Refusal{},
		MaxRefusals: 1, HomeRegion: s.policy.HomeRegion,
		Exclude: claimed.exclusion(r), Images: s.imageSupport(r),
	}
	s.followVolumes(r, request)
	if s.now.Before(r.avoidUntil) {
		request.Since = r.since
	}
	for _, agent := range r.job.failedAgents {
		request.Failures.Add(s.now, agent)
	}
	for t := range r.tasks.active { // Add only counts, so the order has no effect
		request.Add(t.Agent, t.Attributes)
	}
	return request
}

// recordRefusal notes and describes why one of the agents was skipped, or returns "" if none was.
func (q *queue) recordRefusal(request *placement.Request) string {
	if len(request.Refusals) == 0 {
		return ""
	}
	r := slices.MinFunc(slices.Collect(maps.Values(request.Refusals)), func(a, b placement.Refusal) int {
		return cmp.Or(oneIf(b.IsShortage())-oneIf(a.IsShortage()), cmp.Compare(a.Agent, b.Agent))
	})
	q.shortage = r
	return fmt.Sprintf("%s: %s", cmp.Or(r.Host, r.Agent), r.Text)
}

// quarantine marks a run's definition as unusable because no task can be built from it. The run then fails with that
// reason.
func (s *Scheduler) quarantine(r *run, err error) {
	t := r.template
	if t.problem == "" {
		t.problem = err.Error()
		if j := r.job; j.template == t {
			s.define(j, t, j.schedules, j.trigger)
		}
	}
	s.markDirty(r)
}
