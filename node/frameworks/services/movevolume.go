package services

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
)

// This file has the steps in which the move of a tracked volume differs from that of an instance: its users take the
// place of the instance's task.

// volumeMoveRequest is moveRequest for a tracked volume. Another node must suit all its users, and have room for them.
func (sv *Service) volumeMoveRequest(index int, agent string) *placement.Request {
	i := sv.residentAt(index)
	r := &placement.Request{App: &definition.App{ID: sv.id, Role: "*", Pools: sv.App.Pools}}
	r.Exclude = func(agent string) string {
		if slices.ContainsFunc(sv.placed.onAgent[agent], func(other *Instance) bool { return other != i }) {
			return "it has its own copy of the volume"
		}
		return ""
	}
	if i != nil && i.Agent == agent || sv.volume.PerNode {
		return r
	}
	for _, u := range sv.usersAt(i) {
		user := *u.app.FollowingVolumes(true)
		user.Pools, user.Constraints = placementOf(&user)
		r.Companions = append(r.Companions, &user)
		if u.service != nil {
			r.Images = append(r.Images, u.service.imageSupport(u.app)...)
		} else {
			r.Images = append(r.Images, sv.policy.ImageSupport(u.app, nil)...)
		}
		if u.service != nil && i != nil && !user.Revocable {
			count := float64(len(u.tasksOn(i.Agent)))
			r.App.CPUs, r.App.Mem = r.App.CPUs+count*user.CPUs, r.App.Mem+count*user.Mem
		}
	}
	return r
}

// createSecondaries is reserveSecondary for a tracked volume.
func (mv *mover) createSecondaries(now time.Time, sv *Service) {
	for _, m := range sv.moves {
		if m.Phase != protection.Reserving {
			continue
		}
		i, a := sv.residentAt(m.Index), &arrangement{}
		if i != nil {
			a = cmp.Or(sv.volume.arrangements[i.ID()], a)
		}
		target, known := mv.agentTable.byID[m.Agent]
		switch standby := sv.standbysForMove(i)[m.Agent]; {
		case !known:
			mv.fail(now, m, m.Host+" is no longer in the cluster")
			continue
		case i != nil && i.Provisional && (m.CopiesInstance() || a.problem == ""):
			m.Waiting = cmp.Or(a.problem, i.Host+" has not confirmed the volume yet")
			continue
		case i != nil && i.Provisional: // there is no data to keep
			sv.deleteInstance(i)
			m.Source, m.FromHost = "", ""
			fallthrough
		case standby == nil || !m.CopiesInstance():
			m.Secondary = sv.newCopy(now, m.Index, target.Node)
			m.SourceDown = m.SourceDown || a.missing && !m.CopiesInstance()
			sv.requestCreation(m.Secondary)
		default:
			m.From, m.Secondary = new(*standby.Copy), new(*standby.Copy)
		}
		m.BeginCopying()
		mv.store(m)
	}
}

// pullForUsers starts to download the images of a volume's services on the target, and returns why they must wait, or
// "".
func (mv *mover) pullForUsers(sv *Service, m *protection.Move) (why string) {
	i := sv.residentAt(m.Index)
	if i == nil || i.Agent == m.Secondary.Agent || i.Lost || m.SourceDown {
		return ""
	}
	for _, u := range sv.users() {
		user := u.service
		if len(u.tasksOn(i.Agent)) > 0 && user.App != nil && user.Active != nil && !user.inRollout() &&
			!mv.images.hasImages(user, m.Secondary.Agent, m.Secondary.Host) {
			why = cmp.Or(why, user.describePulls(), "pulling the image of "+user.id+" on "+m.Secondary.Host)
		}
	}
	return why
}

// obstacleForUsers is the part of obstacleToStop for a tracked volume. A job cannot continue elsewhere, so its running
// tasks may finish. No further ones start meanwhile.
func (mv *mover) obstacleForUsers(sv *Service, m *protection.Move, i *Instance) string {
	if why := mv.pullForUsers(sv, m); why != "" || i == nil || i.Lost || m.SourceDown {
		return why
	}
	if sv.volumeIndex.jobsVersion == 0 {
		return "the leader is loading the jobs"
	}
	for _, u := range sv.users() {
		if slices.Contains(u.job.Running, i.Agent) {
			return "the job " + u.job.Owner.Job + " is running on the volume"
		}
	}
	return ""
}

// stopUsers kills the tasks that have an agent's copy, and reports whether all have ended. The home tells the jobs.
func (mv *mover) stopUsers(now time.Time, sv *Service, agent string) (stopped bool) {
	stopped = true
	for _, u := range sv.users() {
		stopped = stopped && !slices.Contains(u.job.Running, agent)
		for _, task := range u.tasksOn(agent) {
			if stopped = false; task.Phase() != instance.Stopping {
				mv.kill(now, task)
			}
		}
	}
	return stopped
}

// leaveUsersBehind is leaveBehind for the tasks that have a live copy. Those with persistent volumes have their own
// move.
func (mv *mover) leaveUsersBehind(now time.Time, sv *Service, i *Instance) {
	for _, u := range sv.users() {
		for _, task := range u.tasksOn(i.Agent) {
			user := u.service
			if mv.kill(now, task); task.Resident() {
				continue
			}
			user.leftBehind = append(user.leftBehind, task.LiveTasks()...)
			user.deleteInstance(task)
			user.keepIndex(task)
			user.store()
			mv.track(task, task.TaskIDs())
		}
	}
}

// finishVolumeSwitch lets the users start on a volume's new live copy. old may be nil.
func (sv *Service) finishVolumeSwitch(old, next *Instance) {
	next.Spare = false
	if old != nil {
		sv.replaceVolumeHost(old.Host, next.Host)
	}
	for _, u := range sv.users() {
		if u.service != nil { // the old data may have caused the failures
			u.service.Delay, u.service.BackoffUntil = 0, time.Time{}
			delete(u.service.nodeFailures, next.Agent)
		}
	}
}

// stopGlobalReaders kills the tasks that have mounted an empty directory where a copy is to be installed. Their
// successors start on that copy.
func (u updater) stopGlobalReaders(agent string) {
	for _, user := range u.users() {
		for _, task := range user.tasksOn(agent) {
			if user.isGlobalReader() && task.Phase() != instance.Stopping {
				u.kill(u.now, task)
			}
		}
	}
}
