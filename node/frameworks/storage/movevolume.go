package storage

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
)

// This file has the steps in which the move of a tracked volume differs from that of an instance: its users take the
// place of the instance's task.

// volumeMoveRequest is moveRequest for a tracked volume. Another node must suit all its users, and have room for them.
func (vol *Volume) volumeMoveRequest(index int, agent string) *placement.Request {
	live := vol.liveAt(index)
	r := &placement.Request{App: &definition.App{ID: vol.id, Role: "*", Pools: vol.latest().Pools}}
	r.Exclude = func(agent string) string {
		if slices.ContainsFunc(vol.live.OnAgent[agent], func(other *Copy) bool { return other != live }) {
			return "it has its own copy of the volume"
		}
		return ""
	}
	if (live != nil && live.Agent == agent) || vol.group.PerNode {
		return r
	}
	if claim := vol.claim(); claim != nil {
		requireClaimNode(r, claim)
		return r
	}
	for _, u := range vol.usersAt(live) {
		user := *u.app.FollowingVolumes(true)
		user.Pools, user.Constraints = placementOf(&user)
		r.Companions = append(r.Companions, &user)
		if u.service != nil {
			r.Images = append(r.Images, u.service.owner.ImageSupport(u.app)...)
		} else {
			r.Images = append(r.Images, vol.policy.ImageSupport(u.app, nil)...)
		}
		if u.service != nil && live != nil && !user.Revocable {
			count := float64(len(u.tasksOn(live.Agent)))
			r.App.CPUs, r.App.Mem = r.App.CPUs+count*user.CPUs, r.App.Mem+count*user.Mem
		}
	}
	return r
}

// createSecondaries is reserveSecondary for a tracked volume.
func (mv *mover) createSecondaries(now time.Time, vol *Volume) {
	for _, m := range vol.moves {
		if m.Phase != Reserving {
			continue
		}
		live, a := vol.liveAt(m.Index), &arrangement{}
		if live != nil {
			a = cmp.Or(vol.group.arrangements[live.ID()], a)
		}
		target, known := mv.agents.ByID[m.Agent]
		switch standby := vol.standbysForMove(live)[m.Agent]; {
		case !known:
			mv.fail(now, m, m.Host+" is no longer in the cluster")
			continue
		case live != nil && live.IsProvisional() && (m.CopiesInstance() || a.problem == ""):
			m.Waiting = cmp.Or(a.problem, live.Host+" has not confirmed the volume yet")
			continue
		case live != nil && live.IsProvisional(): // there is no data to keep
			vol.forget(live)
			m.Source, m.FromHost = "", ""
			fallthrough
		case standby == nil || !m.CopiesInstance():
			m.Secondary = vol.newCopy(now, m.Index, target.Node)
			m.SourceDown = m.SourceDown || (a.missing && !m.CopiesInstance())
			vol.enter(m.Secondary, incoming)
			vol.requestCreation(m.Secondary)
		default:
			m.From = standby
			m.Secondary = standby
		}
		m.BeginCopying()
		mv.store(m)
	}
}

// awaitsHeir reports whether a move would replace a live directory whose node has registered with a new agent ID, and has
// not confirmed it yet. The worker could not fence that copy.
func (vol *Volume) awaitsHeir(m *Move) bool {
	if !vol.isDirectory || !m.Active() || m.Kind == Relocation || m.Reverting || m.SourceDown {
		return false
	}
	live := vol.liveAt(m.Index)
	return m.isSource(live) && vol.heirOf(live) != ""
}

// followHeir lets the node of such a move arrange the live copy, which happens only before Stopping. If the node lacks the
// copy, there is nothing to fence.
func (mv *mover) followHeir(vol *Volume, m *Move) {
	if !vol.awaitsHeir(m) {
		return
	}
	if m.HasReached(Stopping) {
		mv.retry(m, Ready)
	} else if m.Phase == Ready && vol.isMissingOnHeir(vol.liveAt(m.Index)) {
		m.SourceDown = true
		mv.store(m)
	}
}

// pullForUsers starts to download the images of a volume's services on the target, and returns why they must wait, or
// "".
func (mv *mover) pullForUsers(vol *Volume, m *Move) (why string) {
	live := vol.liveAt(m.Index)
	if live == nil || live.Agent == m.Secondary.Agent || live.IsLost() || m.SourceDown {
		return ""
	}
	for _, u := range vol.users() {
		if len(u.tasksOn(live.Agent)) > 0 && u.service.latest() != nil && u.service.active() != nil {
			waiting := u.service.owner.PullImages(m.Secondary.Agent, m.Secondary.Host)
			why = cmp.Or(why, waiting)
		}
	}
	return why
}

// obstacleForUsers is the part of obstacleToStop for a tracked volume. A job cannot continue elsewhere, so its running
// tasks may finish. No further ones start meanwhile.
func (mv *mover) obstacleForUsers(vol *Volume, m *Move, live *Copy) string {
	if why := mv.pullForUsers(vol, m); why != "" || live == nil || live.IsLost() || m.SourceDown {
		return why
	}
	if vol.awaitsHeir(m) {
		return live.Host + " has not confirmed the volume yet"
	}
	if vol.volumeIndex.jobsVersion == 0 {
		return "the leader is loading the jobs"
	}
	if claim := vol.claim(); claim != nil { // its pods are stopped like the tasks of a service
		return claim.Obstacle
	}
	for _, u := range vol.users() {
		if slices.Contains(u.job.Running, live.Agent) {
			return "the job " + u.job.Owner.Job + " is running on the volume"
		}
	}
	return ""
}

// stopUsers kills the tasks that have an agent's copy, and reports whether all have ended. The home tells the others.
func (mv *mover) stopUsers(now time.Time, vol *Volume, agent string) (stopped bool) {
	stopped = true
	for _, u := range vol.users() {
		stopped = stopped && !slices.Contains(u.job.Running, agent)
		for _, task := range u.tasksOn(agent) {
			stopped = false
			if task.Phase() != instance.Stopping {
				u.service.owner.Kill(now, task)
			}
		}
	}
	return stopped
}

// leaveUsersBehind is leaveBehind for a directory. A task with persistent volumes is left behind by their move.
func (mv *mover) leaveUsersBehind(now time.Time, vol *Volume, live *Copy) {
	for _, u := range vol.users() {
		for _, task := range u.tasksOn(live.Agent) {
			if task.Resident() {
				u.service.owner.Kill(now, task)
			} else {
				u.service.owner.LeaveBehind(now, task)
			}
		}
	}
}

// resumeUsers lets the users start on a volume's new live copy. previous may be nil.
func (vol *Volume) resumeUsers(now time.Time, previous, next *Copy) {
	if previous != nil && previous.isOnlyInBackups() {
		vol.restartEarlyReaders(now, next)
	}
	if previous != nil {
		vol.replaceVolumeHost(previous.Host, next.Host)
	}
	for _, u := range vol.users() {
		if u.service != nil {
			u.service.owner.ResetBackoff(next.Agent, "")
		}
	}
}

// stopGlobalReaders kills the tasks that have mounted an empty directory where a copy is to be installed. Their
// successors start on that copy.
func (vol *Volume) stopGlobalReaders(agent string) {
	for _, user := range vol.users() {
		for _, task := range user.tasksOn(agent) {
			if user.isGlobalReader() && task.Phase() != instance.Stopping {
				user.service.owner.Kill(vol.now, task)
			}
		}
	}
}
