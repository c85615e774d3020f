package jobs

import (
	"maps"
	"path"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/extension/composelabel"
	"muster/offers/tenant"
)

// The services' scheduler moves and protects the group volumes of jobs too. This one reports which jobs use them,
// starts tasks only where they are, and stops the tasks that a recovery has left behind. See placement.GroupVolumes.

// volumeUsers is the state of that exchange.
type volumeUsers struct {
	jobs         map[string]bool // the IDs of the jobs that have been reported
	changed      map[string]bool // the IDs of those that must be reported again
	homesVersion int

	proposed map[string]string // by job ID; see placement.JobVolumes
}

func groupOf(job string) string { return path.Dir(tenant.PathOfJob(job)) }

// noteVolumeUser must be called when a job's definition or tasks have changed.
func (s *Scheduler) noteVolumeUser(id string, t *template) {
	if s.volumes.jobs[id] || t != nil && len(t.mounts) > 0 {
		s.volumes.changed[id] = true
	}
}

// exchangeVolumes reports the changed jobs, or with all every job.
func (s *Scheduler) exchangeVolumes(all bool) {
	if version := s.policy.GroupVolumes.HomesVersion(); version != s.volumes.homesVersion {
		s.volumes.homesVersion = version
		maps.Copy(s.volumes.changed, s.volumes.jobs)
		if len(s.volumes.jobs) > 0 && len(s.waiting.queues) > 0 {
			s.driver.Revive()
		}
	}
	if len(s.volumes.changed) == 0 && !all {
		return
	}
	report := map[string]placement.JobVolumes{}
	for _, id := range slices.Sorted(maps.Keys(s.volumes.changed)) {
		report[id] = placement.JobVolumes{}
		if j := s.jobs[id]; j != nil && j.template != nil && j.template.volumeUser != nil {
			report[id], s.volumes.jobs[id] = s.describeVolumeUser(j, !all), true
		} else {
			delete(s.volumes.jobs, id)
			delete(s.volumes.proposed, id)
		}
	}
	clear(s.volumes.changed)
	s.policy.GroupVolumes.SetJobs(report, all)
}

// describeVolumeUser also kills the tasks that must leave their volumes, if vacate is set. Their items run again.
func (s *Scheduler) describeVolumeUser(j *job, vacate bool) placement.JobVolumes {
	homes, _ := s.policy.GroupVolumes.Homes(groupOf(j.ID))
	running, ran := map[string]bool{}, map[string]bool{}
	for _, r := range slices.Concat(sortedRuns(j.active), sortedRuns(j.finished)) {
		for t := range r.tasks.all() {
			if !t.active() || r.template == nil || len(r.template.mounts) == 0 {
				continue
			}
			running[t.Agent] = true
			if vacate && t.Killed.IsZero() && homes.Vacates(r.template.mounts, t.Agent) {
				t.Killed = s.now
				s.killTask(t.ID, t.Agent)
				s.markTaskChanged(r, t)
			}
		}
	}
	for _, r := range j.history.Runs {
		for _, t := range r.Tasks {
			if t.Status == Success && j.template.stored { // a changed definition may have gained its volumes since
				ran[t.Agent] = true
			}
		}
	}
	if homes.Unplaced(j.template.mounts) == "" {
		delete(s.volumes.proposed, j.ID)
	}
	return placement.JobVolumes{
		App: j.template.volumeUser, Owner: j.consumer(),
		Running: slices.Sorted(maps.Keys(running)), Ran: slices.Sorted(maps.Keys(ran)),
		Proposed: s.volumes.proposed[j.ID],
	}
}

// proposeNode offers an agent to those of a run's volumes that have no node yet. It reports whether the run must wait.
func (s *Scheduler) proposeNode(r *run, agent string) bool {
	j := s.jobs[r.Job]
	if len(r.template.mounts) == 0 || j == nil || j.template == nil {
		return false
	}
	homes, _ := s.policy.GroupVolumes.Homes(groupOf(r.Job)) // followVolumes has excluded all agents until they are loaded
	name := homes.Unplaced(j.template.mounts)
	if name == "" {
		return false
	}

	if s.volumes.proposed[j.ID] == "" {
		s.volumes.proposed[j.ID] = agent
		s.noteVolumeUser(j.ID, j.template)
	}
	r.queue.refusal = "waiting for the nodes to report whether they have the volume " + name
	return true
}

// followVolumes restricts a request to the nodes that have a run's volumes.
func (s *Scheduler) followVolumes(r *run, request *placement.Request) {
	if len(r.template.mounts) == 0 {
		return
	}
	homes, loaded := s.policy.GroupVolumes.Homes(groupOf(r.Job))
	request.App = request.App.FollowingVolumes(homes.Locates(r.template.mounts))
	exclude := request.Exclude
	user := placement.VolumeUser{App: request.App, Mounts: r.template.mounts, IsJob: true}
	loaded = loaded && !s.awaitsTracking(r.Job, homes)
	request.Exclude = func(agent string) string {
		why := "the leader is loading the locations of group volumes"
		if loaded {
			why = homes.Exclusion(user, s.waiting.nodes[agent])
		}
		if why == "" && exclude != nil {
			return exclude(agent)
		}
		return why
	}
}

// addCopiesLabel keeps a task from creating a volume that its agent should have.
func (s *Scheduler) addCopiesLabel(r *run, labels map[string]string, agent string) {
	homes, _ := s.policy.GroupVolumes.Homes(groupOf(r.Job)) // followVolumes has excluded all agents until they are loaded
	homes.AddCopiesLabel(labels, r.template.mounts, agent)
}

// awaitsTracking reports whether the other scheduler has yet to notice one of a job's volumes. A task would
// otherwise create it before its data has been looked for.
func (s *Scheduler) awaitsTracking(id string, homes placement.VolumeHomes) bool {
	j := s.jobs[id]
	if s.policy.GroupVolumes == nil || j == nil || j.template == nil {
		return false
	}
	return slices.ContainsFunc(j.template.mounts, func(m definition.GroupMount) bool {
		return m.Whole() && homes[m.Name].ID == ""
	})
}

// withoutComposePin returns a definition without the constraint that `muster compose` adds. See
// definition.App.FollowingVolumes.
func (s *Scheduler) withoutComposePin(def *Job) *Job {
	if def.Run.Placement == nil || def.Labels[composelabel.Follows] != "" {
		return def
	}
	pinned := &definition.App{Labels: def.Labels, Container: &definition.Container{Volumes: def.Run.Volumes}}
	following := pinned.FollowingVolumes(false)
	if following == pinned {
		return def
	}
	out, where := *def, *def.Run.Placement
	out.Labels, out.Run.Placement = following.Labels, &where
	for at, c := range slices.Backward(where.Constraints) {
		if c == (Constraint{"hostname", "IS", following.VolumeNode()}) {
			where.Constraints = slices.Delete(slices.Clone(where.Constraints), at, at+1)
			break
		}
	}
	return &out
}
