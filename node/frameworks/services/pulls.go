package services

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/offers/mesos"
)

// Pull asks a node to download the images of a service. The caller of TakeOutput executes it and calls FinishPull.
type Pull struct {
	Service string
	Agent   string
	Tasks   []*mesos.TaskInfo // see placement.ImageTasks
}

// pullState is the state of the pulls of one configuration on one agent. It is not persisted, because repeating a pull
// after a failover costs only one request.
type pullState struct {
	agent    string
	host     string
	config   string // LastConfigChange of the definition
	running  *Pull  // nil between attempts
	failure  string // error of the last attempt, or ""
	failures int    // consecutive failed attempts
	retryDue bool   // the backoff after the last failure has ended
}

const (
	pullAhead     = 16 // number of further nodes that start to pull while an update is waiting for one
	minPullRetry  = 2 * time.Second
	maxPullRetry  = time.Minute
	pullRetention = 10 * time.Minute // how long a node is assumed to keep an image that it has not used yet
)

// EnablePulls makes updates pull before they stop an instance. The caller must then execute each Event.Pull.
func (s *Scheduler) EnablePulls() { s.images.pulling = true }

// hasImages reports whether an agent has the images of a service's active definition. If not, it starts a pull, unless
// one is running or has just failed. The service is reconciled again when the result may have changed.
func (im *images) hasImages(sv *Service, agent, host string) bool {
	if !im.pulling {
		return true
	}
	p, config := sv.pulls[agent], sv.target().VersionInfo.LastConfigChange
	isFirst := p == nil || p.config != config
	if !isFirst && !p.retryDue {
		return p.running == nil && p.failure == ""
	}
	if im.awaitsDigests(sv) {
		return false
	}
	tasks := sv.pinnedImageTasks(sv.target())
	if len(tasks) == 0 || im.agentTable.PoolMismatch(sv.target(), agent) != "" { // a pull may include credentials
		return true
	}
	if sv.leavesForArchitecture(agent) {
		return true
	}
	if isFirst {
		p = &pullState{agent: agent, host: host, config: config}
		setKey(&sv.pulls, agent, p)
	}
	sv.scope.add(agent)
	p.retryDue, p.running = false, &Pull{Service: sv.id, Agent: agent, Tasks: tasks}
	im.emit(Event{Pull: p.running})
	return false
}

// WantsPull reports whether a pull is still needed.
func (s *Scheduler) WantsPull(pull *Pull) bool {
	if s.advancePullOf(pull) != nil {
		return true
	}
	sv := s.services[pull.Service]
	if sv == nil {
		return false
	}
	p := sv.pulls[pull.Agent]
	if p == nil || p.running != pull {
		return false
	}
	if !sv.needs(p) {
		delete(sv.pulls, pull.Agent)
		return false
	}
	return true
}

// needs reports whether a pull is for the definition that the service is converging to.
func (sv *Service) needs(p *pullState) bool {
	return sv.App != nil && sv.Active != nil && sv.target().VersionInfo.LastConfigChange == p.config
}

// FinishPull records the result of a pull. A failed pull is retried with backoff for as long as an instance waits.
func (s *Scheduler) FinishPull(now time.Time, pull *Pull, err error) {
	if p := s.advancePullOf(pull); p != nil {
		p.finish(now, err)
		return
	}
	if !s.WantsPull(pull) {
		return
	}
	sv := s.services[pull.Service]
	p := sv.pulls[pull.Agent]
	p.running, p.failure = nil, ""
	sv.scope.add(pull.Agent)
	sv.convergeSoon(now)
	if err == nil {
		s.timers.Schedule(now.Add(pullRetention), func() {
			if sv.pulls[pull.Agent] == p {
				delete(sv.pulls, pull.Agent)
			}
		})
		return
	}
	s.timers.Schedule(now.Add(min(minPullRetry<<min(p.failures, 10), maxPullRetry)), func() {
		p.retryDue, sv.retryLookups, s.changed[sv.id] = true, true, true
	})
	p.failure, p.failures = shortCause(err.Error()), p.failures+1
}

// shortCause reduces an error message to a length that suits a status line.
func shortCause(text string) string {
	first, _, _ := strings.Cut(text, "\n")
	return fmt.Sprintf("%.500s", first)
}

// pullFailures returns the longest series of failed attempts among the pulls that a service is waiting for.
func (sv *Service) pullFailures() (most int) {
	for _, p := range sv.pulls {
		if sv.awaits(p) {
			most = max(most, p.failures)
		}
	}
	return most
}

func (sv *Service) awaits(p *pullState) bool {
	return sv.needs(p) && !p.retryDue && sv.agentTable.Responds(p.agent) && (p.running != nil || p.failure != "")
}

// describePulls explains which pulls a service is waiting for. It returns "" if there are none.
func (sv *Service) describePulls() string {
	if len(sv.lookups) > 0 {
		return "resolving the image tag"
	}
	var waiting []*pullState
	for _, p := range sv.pulls {
		if sv.awaits(p) {
			waiting = append(waiting, p)
		}
	}
	if len(waiting) == 0 {
		return ""
	}
	first := slices.MinFunc(waiting, func(a, b *pullState) int {
		return cmp.Or(cmp.Compare(b.failure, a.failure), cmp.Compare(a.host, b.host))
	})
	switch {
	case first.failure != "":
		return fmt.Sprintf("failed to pull the image on %s, so the old instance keeps running: %s",
			first.host, first.failure)
	case len(waiting) > 1:
		return fmt.Sprintf("pulling the image on %d nodes", len(waiting))
	}
	return "pulling the image on " + first.host
}
