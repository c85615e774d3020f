package services

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/runner/driver"
)

// modes holds the Scheduler's state for global, autoscaled and rebalancing services. Its sets are indexed by service
// ID. While they are empty, they cause no work.
type modes struct {
	globals     map[string]bool
	autoscaled  map[string]bool
	rebalancing map[string]bool
	unsettled   map[string]bool // the global services that Degraded has to examine; may be nil

	agentPoll driver.Ticker
	pullPoll  driver.Ticker
	usagePoll driver.Ticker
}

// serviceModes is the stored state of a service's canary, rebalancing and autoscaling.
type serviceModes struct {
	CanaryConfig string   `json:"canaryConfig,omitempty"` // LastConfigChange of the update that awaits promotion
	Rebalancing  bool     `json:"rebalancing,omitempty"`
	LastRescale  *Rescale `json:"lastRescale,omitempty"`
}

// ModeStatus describes a service's canary, autoscaling, global placement, rebalancing and exited instances.
type ModeStatus struct {
	CanaryStatus    *CanaryStatus    `json:"canaryStatus,omitempty"`
	AutoscaleStatus *AutoscaleStatus `json:"autoscaleStatus,omitempty"`
	GlobalStatus    *GlobalStatus    `json:"globalStatus,omitempty"`
	Rebalancing     bool             `json:"rebalancing,omitempty"`
	Exited          Exits            `json:"exited,omitempty"`
}

func (sv *Service) modeStatus(now time.Time) ModeStatus {
	return ModeStatus{sv.canaryStatus(), sv.autoscaleStatus(), sv.globalStatus(now), sv.Rebalancing, sv.exits()}
}

// Degraded returns the global services that cannot start or be updated on a node, and the autoscaled ones that need
// more than their maximum, sorted by ID.
func (s *Scheduler) Degraded() (out []driver.Problem) {
	for id := range s.unsettled {
		sv := s.services[id]
		if reason := cmp.Or(sv.rolloutProblem(), sv.global.describeUnresolved()); reason != "" {
			out = append(out, driver.Problem{ID: id, Reason: reason})
		} else if len(sv.refusals) > 0 && !s.lastSettled.Before(sv.fullNodeDeadline()) {
			reason := fmt.Sprintf("cannot start on %d of its nodes", len(sv.refusals))
			out = append(out, driver.Problem{ID: id, Reason: reason})
		}
	}
	for id := range s.autoscaled {
		if sv := s.services[id]; sv.autoscaler.atLimit && sv.Active.Instances == sv.Active.Autoscale.Max {
			out = append(out, driver.Problem{ID: id, Reason: "needs more instances than autoscale.max allows"})
		}
	}
	out = append(out, s.storage.DegradedVolumes()...)
	slices.SortFunc(out, func(a, b driver.Problem) int { return strings.Compare(a.ID, b.ID) })
	return out
}

// trackUnsettled must be called after each reconciliation. Degraded runs after each event, so it skips the services
// that wait for nothing.
func (sv *Service) trackUnsettled() {
	waits := sv.refusals != nil || sv.inRollout() || (sv.global != nil && len(sv.global.unresolved) > 0)
	if waits && sv.globals[sv.id] {
		setKey(&sv.unsettled, sv.id, true)
	} else {
		delete(sv.unsettled, sv.id)
	}
}

// armPolls runs the periodic work of global services, autoscaled services and advance pulls while there are any.
func (s *Scheduler) armPolls(now time.Time) {
	s.agentPoll.Update(&s.timers, now, agents.PollInterval, len(s.globals) > 0, s.pollAgents)
	s.pullPoll.Update(&s.timers, now, advancePullInterval, s.storage.HasStandbys() || len(s.images.advancePulls) > 0,
		s.pullInAdvance)
	s.quotas.orphans.poll.Update(&s.timers, now, orphanPollInterval, s.quotas.orphans.exists, s.quotas.refreshOrphans)
	s.usagePoll.Update(&s.timers, now, UsageInterval, len(s.autoscaled) > 0, func() {
		s.emit(Event{Type: UsageWanted})
	})
}

// trackModes updates the sets of global, autoscaled and rebalancing services, and discards state that is obsolete.
func (u updater) trackModes() {
	a, before := u.Active, u.serviceModes
	if !u.inCanary() {
		u.CanaryConfig = ""
	}
	if u.App == nil || u.deployment != nil || u.problem != "" {
		u.Rebalancing = false
	}
	autoscaled := a != nil && a.Autoscale != nil && u.App != nil
	if !autoscaled {
		u.autoscaler, u.LastRescale = autoscaler{}, nil
	}
	if u.serviceModes != before {
		u.store()
	}
	setMember(u.globals, u.id, a != nil && a.IsGlobal() && u.App != nil)
	setMember(u.autoscaled, u.id, autoscaled)
	setMember(u.rebalancing, u.id, u.Rebalancing)
}

func setMember(set map[string]bool, id string, member bool) {
	if member {
		set[id] = true
	} else {
		delete(set, id)
	}
}

// withManagedCount gives a global or autoscaled definition the service's current number of instances, so that applying
// a file again, or rolling back, does not reset that number. before may be nil.
func withManagedCount(before, next *definition.App) *definition.App {
	if !next.CountIsManaged() {
		return next
	}
	n := next.Instances
	if before != nil {
		n = before.Instances
	} else if next.IsGlobal() {
		n = 0
	}
	if next.Autoscale != nil {
		n = next.Autoscale.Clamp(n)
	}
	return next.WithCount(n)
}

// setCount changes the number of instances of a global or autoscaled service. It creates neither a version nor a
// deployment, so it does not fill the history or lock the service.
func (sv *Service) setCount(n int) {
	before := sv.Active
	if before.Instances == n && (!sv.inCanary() || sv.App.Instances == n) {
		return
	}
	sv.Active = before.WithCount(n)
	if sv.checked == before {
		sv.checked = sv.Active
	}
	if sv.App == before {
		sv.App = sv.Active
	} else if sv.inCanary() {
		sv.App = sv.App.WithCount(n)
	}
	sv.store()
}

func (sv *Service) backsOffAlone(i *Instance) bool {
	return sv.Active != nil && sv.Active.IsGlobal() || sv.isCanary(i)
}

// ListNames joins the first few names for a message.
func ListNames(names []string) string {
	const shown = 5
	names = slices.Sorted(slices.Values(names))
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}
