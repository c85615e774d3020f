package services

import (
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// advancePull keeps the images of a service on a node that would run an instance after a recovery. No instance waits
// for it, so its failures affect no deployment.
type advancePull struct {
	definition string // see advanceDefinition
	running    *Pull  // nil between attempts
	pulled     bool
	failure    string    // of the last attempt
	finished   time.Time // when that has ended
}

// pullInAdvance starts the pulls that the standby copies need. It repeats each one, because a node that runs out of
// space evicts even retained images.
func (s *Scheduler) pullInAdvance() {
	ids := map[string]bool{}
	for id := range s.standbys.watched {
		ids[id] = true
		for _, u := range s.volumeIndex.users[id] {
			if u.service != nil && u.service.Active != nil {
				ids[u.service.id] = true
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		sv := s.services[id]
		if sv == nil || !s.images.pulling || len(sv.lookups) > 0 {
			continue
		}
		wanted := sv.recoveryAgents()
		for _, v := range sv.trackedVolumes() {
			if sv.Active != nil && sv.Active.Instances > 0 {
				maps.Copy(wanted, v.recoveryAgents())
			}
		}
		maps.DeleteFunc(sv.advancePulls, func(agent string, p *advancePull) bool {
			return !wanted[agent] || p.definition != sv.advanceDefinition()
		})
		for _, agent := range slices.Sorted(maps.Keys(wanted)) {
			s.startAdvancePull(sv, agent)
		}
	}
}

// recoveryAgents returns the agents on which a service's instances would continue from their standby copies.
func (sv *Service) recoveryAgents() map[string]bool {
	agents := map[string]bool{}
	if !sv.wantsStandby() || sv.App.IsGlobal() {
		return agents
	}
	for _, c := range sv.copies.byID {
		if i := sv.sourceOf(c); i != nil && !i.Spare {
			if target, _ := sv.chooseRecoveryNode(i, c.Copy.Agent); target != nil {
				agents[target.Agent] = true
			}
		}
	}
	return agents
}

// advanceTasks returns the images that a service pulls in advance. A tracked volume pulls those of its jobs, apart from
// the ones whose credentials only the job may read.
func (sv *Service) advanceTasks() (tasks []*mesos.TaskInfo) {
	if sv.volume == nil {
		return sv.pinnedImageTasks(sv.Active)
	}
	for _, u := range sv.users() {
		if u.service == nil && u.app.Image() != "" && u.app.Container.Docker.PullConfig == nil {
			tasks = append(tasks, placement.ImageTasks(u.app)...)
		}
	}
	return tasks
}

// advanceDefinition returns a text that changes with advanceTasks.
func (sv *Service) advanceDefinition() (text string) {
	if sv.volume == nil {
		return sv.Active.VersionInfo.LastConfigChange
	}
	for _, t := range sv.advanceTasks() {
		image, _ := placement.ImageOf(t)
		text += image + " "
	}
	return text
}

func (s *state) startAdvancePull(sv *Service, agent string) {
	p := sv.advancePulls[agent]
	if p == nil {
		p = &advancePull{definition: sv.advanceDefinition()}
		setKey(&sv.advancePulls, agent, p)
	}
	delay := maxPullRetry
	if p.pulled {
		delay = pullRetention
	}
	if p.running != nil || s.lastSettled.Sub(p.finished).Abs() < delay {
		return
	}
	if tasks := sv.advanceTasks(); len(tasks) > 0 {
		p.running = &Pull{Service: sv.id, Agent: agent, Tasks: tasks}
		s.emit(Event{Pull: p.running})
	}
}

// advancePullOf returns nil unless a pull is the running attempt of an advance pull.
func (s *Scheduler) advancePullOf(pull *Pull) *advancePull {
	if sv := s.services[pull.Service]; sv != nil {
		if p := sv.advancePulls[pull.Agent]; p != nil && p.running == pull {
			return p
		}
	}
	return nil
}

func (p *advancePull) finish(now time.Time, err error) {
	p.running, p.finished, p.pulled, p.failure = nil, now, err == nil, ""
	if err != nil {
		p.failure = shortCause(err.Error())
	}
}
