package services

import (
	"fmt"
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

// advancePullInterval is how often the pulls are compared with the standby copies.
const advancePullInterval = 3 * time.Second

// pullInAdvance starts the pulls that the standby copies need. It repeats each one, because a node that runs out of
// space evicts even retained images.
func (s *Scheduler) pullInAdvance() {
	if !s.images.pulling {
		return
	}
	wanted := s.storage.RecoveryAgents()
	maps.DeleteFunc(s.images.advancePulls, func(id string, _ map[string]*advancePull) bool { return wanted[id] == nil })

	for _, id := range slices.Sorted(maps.Keys(wanted)) {
		if sv := s.services[id]; sv != nil && len(sv.lookups) > 0 {
			continue
		}
		maps.DeleteFunc(s.images.advancePulls[id], func(agent string, p *advancePull) bool {
			return !wanted[id][agent] || p.definition != s.advanceDefinition(id)
		})
		for _, agent := range slices.Sorted(maps.Keys(wanted[id])) {
			s.images.startAdvancePull(id, agent)
		}
	}
}

// advanceTasks returns the images that are pulled in advance for a service, or for the jobs of a group volume.
func (s *state) advanceTasks(id string) []*mesos.TaskInfo {
	if sv := s.services[id]; sv != nil {
		return sv.pinnedImageTasks(sv.Active)
	}
	return s.storage.JobImages(id)
}

// advanceDefinition returns a text that changes with advanceTasks.
func (s *state) advanceDefinition(id string) (text string) {
	if sv := s.services[id]; sv != nil {
		return sv.Active.VersionInfo.LastConfigChange
	}
	for _, t := range s.advanceTasks(id) {
		image, _ := placement.ImageOf(t)
		text += image + " "
	}
	return text
}

func (im *images) startAdvancePull(id, agent string) {
	p := im.advancePulls[id][agent]
	if p == nil {
		p = &advancePull{definition: im.advanceDefinition(id)}
		byAgent := im.advancePulls[id]
		setKey(&byAgent, agent, p)
		im.advancePulls[id] = byAgent
	}
	delay := maxPullRetry
	if p.pulled {
		delay = pullRetention
	}
	if p.running != nil || im.lastSettled.Sub(p.finished).Abs() < delay {
		return
	}
	if tasks := im.advanceTasks(id); len(tasks) > 0 {
		p.running = &Pull{Service: id, Agent: agent, Tasks: tasks}
		im.emit(Event{Pull: p.running})
	}
}

// advancePullOf returns nil unless a pull is the running attempt of an advance pull.
func (s *Scheduler) advancePullOf(pull *Pull) *advancePull {
	if p := s.images.advancePulls[pull.Service][pull.Agent]; p != nil && p.running == pull {
		return p
	}
	return nil
}

func (p *advancePull) finish(now time.Time, err error) {
	p.running, p.finished, p.pulled, p.failure = nil, now, err == nil, ""
	if err != nil {
		p.failure = shortCause(err.Error())
	}
}

// missingImage returns why a node lacks the images that are pulled in advance for an ID, or two empty strings.
func (im *images) missingImage(id string, target *placement.Node) (obstacle, remedy string) {
	switch p := im.advancePulls[id][target.Agent]; {
	case !im.pulling, len(im.advanceTasks(id)) == 0:
	case p != nil && p.definition == im.advanceDefinition(id) && p.failure != "":
		return fmt.Sprintf("%s has failed to pull the image: %s", target.Host, p.failure),
			"make the image available to that node; the pull is retried every minute"
	case p == nil || p.definition != im.advanceDefinition(id) || !p.pulled:
		return target.Host + " is pulling the image", ""
	}
	return "", ""
}
