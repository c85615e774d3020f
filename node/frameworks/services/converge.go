package services

import (
	"math"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
)

// population is what a service has at a moment.
type population struct {
	fresh, old []*Instance // of its configuration, and of earlier ones; none that is being killed
	failing    []*Instance // of its configuration: their health checks have failed too often
	ending     int         // of all that are being killed
	replaced   int         // of those, the ones of earlier configurations
}

func (sv *Service) population(now time.Time) (p population) {
	for _, i := range sv.Instances {
		switch {
		case i.Dormant:
		case !i.Killed.IsZero():
			p.ending++
			if i.Config != sv.Active.VersionInfo.LastConfigChange {
				p.replaced++
			}
		case i.inactive(now, sv.Active):
		case i.Config == sv.Active.VersionInfo.LastConfigChange && i.Failing && i.Unreachable.IsZero():
			p.failing = append(p.failing, i)
		case i.Config == sv.Active.VersionInfo.LastConfigChange:
			p.fresh = append(p.fresh, i)
		default:
			p.old = append(p.old, i)
		}
	}
	return p
}

func (sv *Service) ready(list []*Instance) (n int) {
	for _, i := range list {
		if i.ready(sv.Active) {
			n++
		}
	}
	return n
}

// converge kills what a service has too much, and notes how many instances it is to start.
func (s *Scheduler) converge(now time.Time, sv *Service) {
	if s.removeEnded(sv) {
		return
	}
	defer s.arm(now, sv)
	starts := 0
	if sv.Active != nil {
		s.expunge(now, sv)
		p := sv.population(now)
		starts = sv.starting(p)
		for _, i := range sv.surplus(p) {
			s.end(now, i)
		}
		for _, i := range sv.failed(now, sv.population(now)) {
			s.endUnhealthy(now, sv, i)
		}
	}
	for _, i := range sv.Instances { // a kill may get lost
		if !i.Killed.IsZero() && !now.Before(i.Killed.Add(retry)) {
			s.end(now, i)
		}
	}
	if starts > 0 && now.Before(sv.Until) {
		starts = 0
	}
	if sv.starts = starts; starts == 0 {
		delete(s.starting, sv.id)
		sv.since, sv.refusals = time.Time{}, nil
	} else if s.starting[sv.id] == nil {
		s.starting[sv.id] = sv
		s.driver.Revive()
		sv.since, sv.refusals = now, map[string]placement.Refusal{}
	}
}

// expunge forgets those whose nodes have been silent for too long: they are killed if they return.
func (s *Scheduler) expunge(now time.Time, sv *Service) {
	for _, i := range sv.Instances {
		if i.inactive(now, sv.Active) && !now.Before(i.Unreachable.Add(seconds(sv.Active.UnreachableStrategy.ExpungeAfter))) {
			s.forget(i)
		}
	}
}

// arm has the service looked at again when time alone changes something.
func (s *Scheduler) arm(now time.Time, sv *Service) {
	s.timers.Stop(sv.timer)
	sv.timer = nil
	var next time.Time
	if sv.Active != nil && now.Before(sv.Until) {
		next = sv.Until
	}
	for _, i := range sv.Instances {
		if sv.Active == nil {
			break
		}
		if t := i.due(now, sv.Active); !t.IsZero() && (next.IsZero() || t.Before(next)) {
			next = t
		}
	}
	if t := sv.makesRoom(); now.Before(t) && (next.IsZero() || t.Before(next)) {
		next = t
	}
	if !next.IsZero() {
		sv.timer = s.timers.Set(next, func() { s.changed[sv.id] = true })
	}
}

// bounds are how many instances must at least be ready during an update, and how many may run.
// Marathon: core/deployment/impl/TaskReplaceActor, computeRestartStrategy.
func bounds(a *app.App) (floor, top int) {
	n := float64(a.Instances)
	floor = int(math.Ceil(n*a.UpgradeStrategy.MinimumHealthCapacity - 1e-9))
	top = int(math.Floor(n*(1+a.UpgradeStrategy.MaximumOverCapacity) + 1e-9))
	if floor >= top { // else it could not begin
		if a.Resident() {
			floor = top - 1
		} else {
			top = floor + 1
		}
	}
	return max(floor, 0), top
}

// starting is how many instances are missing and may be started now.
func (sv *Service) starting(p population) int {
	missing := sv.Active.Instances - len(p.fresh) - len(p.failing)
	if len(p.old)+p.replaced > 0 || sv.Active.Resident() { // what has volumes starts again where it ends
		_, top := bounds(sv.Active)
		missing = min(missing, top-len(p.old)-len(p.fresh)-len(p.failing)-p.ending)
	} else if len(p.failing) > 0 {
		missing = max(missing, missing+sv.substitutes(p)-p.ending)
	}
	return max(missing, 0)
}

// surplus are the instances that are to end now. Those of earlier configurations make room as new ones
// become ready, never below the floor.
func (sv *Service) surplus(p population) []*Instance {
	a := sv.Active
	all := slices.Concat(p.fresh, p.failing)
	out := sv.choose(all, len(all)-a.Instances-sv.substitutes(p))
	if len(p.old) == 0 {
		return out
	}
	floor, _ := bounds(a)
	fresh := min(sv.ready(p.fresh), a.Instances)
	return append(out, sv.choose(p.old, len(p.old)-max(floor-fresh, 0))...)
}

// settled: the service is what it is to be.
func (sv *Service) settled(now time.Time) bool {
	if sv.Active == nil {
		return false
	}
	p := sv.population(now)
	return len(p.old)+len(p.failing) == 0 && p.ending == 0 && len(p.fresh) == sv.Active.Instances && sv.ready(p.fresh) == len(p.fresh)
}
