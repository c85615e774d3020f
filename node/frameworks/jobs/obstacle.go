package jobs

import (
	"fmt"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/offers/tenant"
)

// obstacle returns why a waiting run can never launch its next tasks, or nil.
func (s *Scheduler) obstacle(r *run) *placement.Obstacle {
	if r.queue == nil || r.template.app == nil {
		return nil
	}

	homes, _ := s.policy.GroupVolumes.Homes(groupOf(r.Job)) // there is no obstacle until they are loaded
	if found := homes.Obstacle(r.template.app, groupOf(r.Job)); found != nil {
		return found
	}

	tasks := r.tasksAtOnce(s.now)
	request := &placement.Request{App: r.template.app}
	s.followVolumes(r, request)
	w := placement.Waiting{App: request.App, Images: s.imageSupport(r), Tasks: tasks}
	if found := s.obstacleFinder.Find(s.policy, w, &r.template.obstacleCache); found != nil {
		return found
	}

	return placement.QuotaObstacle(s.policy.QuotasOf(tenant.PathOfJob(r.Job)), r.quotaCost(tasks))
}

// PlannedObstacle returns why the nodes could never start a run of a definition, or nil. It ignores the image, because
// a plan starts no lookups.
func (s *Scheduler) PlannedObstacle(def *Job) (*placement.Obstacle, error) {
	t, err := s.newTemplate(def)
	if err != nil {
		return nil, err
	}

	w := placement.Waiting{App: t.app, Tasks: 1}
	if def.Run.StartTogether {
		w.Tasks = def.Run.count()
	}
	return s.obstacleFinder.Find(s.policy, w, &t.obstacleCache), nil
}

// explainWait is like waitReason, but prefers the causes that free nodes would not remove. On a busy cluster, the last
// offers do not reveal them.
func (s *Scheduler) explainWait(r *run, holders placement.Holders) (string, *placement.Obstacle) {
	if found := s.obstacle(r); found != nil {
		return "waiting: " + found.Cause, found
	}
	if r.queue != nil {
		if nodes := r.template.obstacleCache.AbsentNodes(); nodes != "" {
			return "waiting for a suitable node: " + nodes, nil
		}
		cost := r.quotaCost(r.tasksAtOnce(s.now))
		if why := s.policy.QuotaShortage(tenant.PathOfJob(r.Job), cost); why != "" {
			return "waiting: " + why, nil
		}
	}
	return r.waitReason(holders), nil
}

// Wait describes a run that cannot launch its tasks.
type Wait struct {
	Run      string // "" if there is no such run
	Reason   string
	Obstacle *placement.Obstacle // may be nil
	Progress string              // changes whenever the run advances
}

// longestWait returns the oldest run that has a final obstacle. Without one, it returns the oldest waiting run, unless
// the job has tasks: a backlog that is being worked off needs no attention.
func (s *Scheduler) longestWait(j *job) (oldest Wait) {
	working := false
	checked := map[*template]bool{}
	for _, r := range sortedRuns(j.active) {
		working = working || r.hasActiveTasks()
		if (r.queue == nil && r.rejection == "") || checked[r.template] {
			continue
		}
		checked[r.template] = true

		w := Wait{Run: r.ID, Progress: fmt.Sprint(r.ID, " ", r.tasks.count(slotSucceeded))}
		w.Reason, w.Obstacle = s.explainWait(r, nil)
		if w.Obstacle.Final() {
			return w
		}
		if oldest.Run == "" {
			oldest = w
		}
	}
	if working {
		return Wait{}
	}
	return oldest
}

// Skips describes the scheduled runs that a job has skipped since it last ran.
type Skips struct {
	Since   time.Time // zero if there are none
	Cause   string
	Blocker string // the run that FORBID still waits for, or ""
	Node    string // an unreachable node that Blocker waits for, or ""
}

// currentSkips derives the skips from stored times, so that a new leader knows them too.
func (j *job) currentSkips() Skips {
	h := &j.history
	if j.trigger == nil {
		return Skips{}
	}
	if r := j.runInProgress(); r != nil && j.trigger.Concurrency == Forbid && h.SkipReason == r.skipReason() {
		since := driver.Earliest(j.trigger.next(r.Created), h.LastSkip)
		return Skips{Since: since, Cause: h.SkipReason, Blocker: r.ID, Node: r.unreachableHost()}
	}
	if h.SkipReason == missedReason && h.LastSkip.After(j.clock.Last) {
		return Skips{Since: h.LastSkip, Cause: "a run has missed its starting deadline: " + h.SkipReason}
	}
	return Skips{}
}
