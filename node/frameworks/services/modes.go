package services

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/runner/driver"
	"muster/offers/timers"
)

// modes holds the Scheduler's state for global, autoscaled and rebalancing services. Its sets are indexed by service
// ID. While they are empty, they cause no work.
type modes struct {
	globals     map[string]bool
	autoscaled  map[string]bool
	rebalancing map[string]bool

	agentTable  agentTable
	agentPoll   ticker
	usagePoll   ticker
	releasePoll ticker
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
	for id := range s.globals {
		sv := s.services[id]
		if reason := cmp.Or(sv.rolloutProblem(), sv.global.describeUnresolved()); reason != "" {
			out = append(out, driver.Problem{ID: id, Reason: reason})
		} else if len(sv.refusals) > 0 && s.lastSettled.Sub(sv.since) >= fullNodeWait {
			reason := fmt.Sprintf("cannot start on %d of its nodes", len(sv.refusals))
			out = append(out, driver.Problem{ID: id, Reason: reason})
		}
	}
	for id := range s.autoscaled {
		if sv := s.services[id]; sv.autoscaler.atLimit && sv.Active.Instances == sv.Active.Autoscale.Max {
			out = append(out, driver.Problem{ID: id, Reason: "needs more instances than autoscale.max allows"})
		}
	}
	slices.SortFunc(out, func(a, b driver.Problem) int { return strings.Compare(a.ID, b.ID) })
	return out
}

// ticker is a periodic timer that runs only while it is needed.
type ticker struct {
	timer *timers.Timer
	next  time.Time
}

func (t *ticker) update(q *timers.Queue, now time.Time, interval time.Duration, needed bool, tick func()) {
	pending := t.timer != nil && t.next.Sub(now) <= interval // false also if the clock was set back
	if needed && pending {
		return
	}
	q.Stop(t.timer)
	if t.timer = nil; needed {
		t.next = now.Add(interval)
		t.timer = q.Schedule(t.next, func() {
			t.timer = nil
			tick()
		})
	}
}

// armPolls runs the periodic work of global services, autoscaled services and releases for as long as there are any.
func (s *Scheduler) armPolls(now time.Time) {
	s.agentPoll.update(&s.timers, now, agentPollInterval, len(s.globals) > 0, s.pollAgents)
	s.releasePoll.update(&s.timers, now, releasePollInterval, len(s.releases.byID) > 0, s.requestReleasedVolumes)
	s.orphans.poll.update(&s.timers, now, orphanPollInterval, s.orphans.exists, s.refreshOrphans)
	s.usagePoll.update(&s.timers, now, UsageInterval, len(s.autoscaled) > 0, func() {
		s.emit(Event{Type: UsageWanted})
	})
}

// trackModes updates the sets of global, autoscaled and rebalancing services, and discards state that is obsolete.
func (s *Scheduler) trackModes(sv *Service) {
	a, before := sv.Active, sv.serviceModes
	if !sv.inCanary() {
		sv.CanaryConfig = ""
	}
	if sv.App == nil || sv.deployment != nil || sv.problem != "" {
		sv.Rebalancing = false
	}
	autoscaled := a != nil && a.Autoscale != nil && sv.App != nil
	if !autoscaled {
		sv.autoscaler, sv.LastRescale = autoscaler{}, nil
	}
	if sv.serviceModes != before {
		s.storeService(sv)
	}
	setMember(s.globals, sv.id, a != nil && a.IsGlobal() && sv.App != nil)
	setMember(s.autoscaled, sv.id, autoscaled)
	setMember(s.rebalancing, sv.id, sv.Rebalancing)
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
func withManagedCount(before, next *app.App) *app.App {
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
func (s *Scheduler) setCount(sv *Service, n int) {
	before := sv.Active
	if before.Instances == n && (!sv.inCanary() || sv.App.Instances == n) {
		return
	}
	if sv.Active = before.WithCount(n); sv.checked == before {
		sv.checked = sv.Active
	}
	if sv.App == before {
		sv.App = sv.Active
	} else if sv.inCanary() {
		sv.App = sv.App.WithCount(n)
	}
	s.storeService(sv)
}

// Backoff delays the restart of a single instance. Global services and canaries use it instead of the service's
// backoff, so that one broken node or version does not delay the other instances.
type Backoff struct {
	Delay time.Duration `json:"delay,omitempty"`
	Until time.Time     `json:"until,omitzero"`
}

func (sv *Service) backsOffAlone(i *Instance) bool {
	return sv.Active != nil && sv.Active.IsGlobal() || sv.isCanary(i)
}

// backingOff reports whether a dormant instance must wait before it restarts with the definition a.
func (i *Instance) backingOff(now time.Time, a *app.App) bool {
	if latest := now.Add(max(i.Backoff.Delay, minLaunchInterval)); i.Backoff.Until.After(latest) {
		i.Backoff.Until = latest // the clock was set back
	}
	return i.Config == a.VersionInfo.LastConfigChange && now.Before(i.Backoff.Until)
}

// listNames joins the first few names for a message.
func listNames(names []string) string {
	const shown = 5
	names = slices.Sorted(slices.Values(names))
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}
