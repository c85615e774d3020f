package services

import (
	"maps"
	"slices"
	"time"
)

// advancePull keeps the images of a service on a node that would run an instance after a recovery. No instance waits
// for it, so its failures affect no deployment.
type advancePull struct {
	definition string // its LastConfigChange
	running    *Pull  // nil between attempts
	pulled     bool
	failure    string    // of the last attempt
	finished   time.Time // when that has ended
}

// pullInAdvance starts the pulls that the standby copies need. It repeats each one, because a node that runs out of
// space evicts even retained images.
func (s *Scheduler) pullInAdvance() {
	for _, id := range slices.Sorted(maps.Keys(s.standbys.watched)) {
		sv := s.services[id]
		if sv == nil || !s.images.pulling || len(sv.lookups) > 0 {
			continue
		}
		wanted := sv.recoveryAgents()
		maps.DeleteFunc(sv.advancePulls, func(agent string, p *advancePull) bool {
			return !wanted[agent] || p.definition != sv.Active.VersionInfo.LastConfigChange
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

func (s *state) startAdvancePull(sv *Service, agent string) {
	p := sv.advancePulls[agent]
	if p == nil {
		p = &advancePull{definition: sv.Active.VersionInfo.LastConfigChange}
		setKey(&sv.advancePulls, agent, p)
	}
	delay := maxPullRetry
	if p.pulled {
		delay = pullRetention
	}
	if p.running != nil || s.lastSettled.Sub(p.finished).Abs() < delay {
		return
	}
	if tasks := sv.pinnedImageTasks(sv.Active); len(tasks) > 0 {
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
