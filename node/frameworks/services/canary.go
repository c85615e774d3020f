package services

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/runner/driver"
)

// During a canary update, Service.Active stays the previous definition, so scaling, crashes and drains start the
// previous version. Only the canaries run Service.App. Promotion makes App active, and a rolling update follows.
//
// Canaries run in addition to the other instances if the strategy allows extra instances. They are then left out of the
// census. Otherwise they replace the instances with the lowest indexes, and definitionFor tells the census so.

// autoPromoteWait is how long canaries must stay ready before an automatic promotion. Without it, a version that
// crashes right after its start would be promoted.
const autoPromoteWait = 10 * time.Second

// inCanary reports whether the service's latest definition awaits promotion.
func (sv *Service) inCanary() bool { return awaitsPromotion(sv.CanaryConfig, sv.App, sv.Active) }

func awaitsPromotion(config string, latest, active *definition.App) bool {
	return config != "" && latest != nil && active != nil &&
		latest.VersionInfo.LastConfigChange == config && active.VersionInfo.LastConfigChange != config
}

func (sv *Service) isCanary(i *Instance) bool { return i.Config == sv.CanaryConfig && sv.inCanary() }

// canariesAreExtra reports whether canaries run in addition to the other instances, instead of replacing some.
func (sv *Service) canariesAreExtra() bool {
	_, ceiling := bounds(sv.Active)
	return !sv.Active.IsGlobal() && ceiling > sv.Active.Instances
}

// needsCanary reports whether the restart of a service with the definition next starts with canaries. A rollback
// usually does not. Neither does a change after which the two versions could not share the service's slots, or an
// update of a service that has no instance yet.
func (sv *Service) needsCanary(next *definition.App, rollsBack bool) bool {
	stable := sv.Active
	empty := stable.Instances == 0 || len(sv.Instances) == 0
	if next.UpgradeStrategy.Canary == 0 && !next.UpdatesInWaves() || empty && !sv.inCanary() || !shareSlots(stable, next) {
		return false
	}
	continuesUpdate := sv.App != nil && sameConfig(next, sv.App) && !sameConfig(next, stable)
	if sv.problem != "" { // a quarantine blocks canaries, but must not promote a rollout; see also checkWavesApply
		return continuesUpdate && next.UpdatesInWaves()
	}
	return !rollsBack || continuesUpdate
}

// shareSlots reports whether instances of two versions can run side by side in a service's slots.
func shareSlots(a, b *definition.App) bool {
	return a.IsGlobal() == b.IsGlobal() && a.IsResident() == b.IsResident()
}

// beginCanary activates a definition for the canaries only. Its number of instances applies immediately.
func (sv *Service) beginCanary() {
	stable := sv.Active.WithCount(sv.App.Instances)
	stable.Autoscale, stable.UpgradeStrategy = sv.App.Autoscale, sv.App.UpgradeStrategy
	sv.Active, sv.CanaryConfig = stable, sv.App.VersionInfo.LastConfigChange
	sv.beginRollout()
}

func (sv *Service) canariesWanted() int {
	return min(sv.App.UpgradeStrategy.Canary, sv.Active.Instances)
}

// chooseCanaries picks the indexes whose instances are replaced by canaries. It prefers indexes that already have a
// canary, and then the lowest reachable ones. The choice is therefore stable without being stored. If no ready
// instance may stop, the others come first.
func (sv *Service) chooseCanaries(candidates []*Instance, readyMayStop bool) {
	mustStay := func(i *Instance) bool { return !readyMayStop && sv.ready(i) }
	candidates = slices.DeleteFunc(candidates, func(i *Instance) bool { return i.Spare })
	// A former canary that returns from being spare must not displace its successor.
	runs := func(i *Instance) bool { return sv.isCanary(i) && i.Phase() == instance.Active }
	slices.SortStableFunc(candidates, func(a, b *Instance) int {
		return cmp.Or(compareBool(runs(b), runs(a)), compareBool(sv.isCanary(b), sv.isCanary(a)),
			compareBool(a.CutOff(), b.CutOff()),
			compareBool(sv.agentTable.Responds(b.Agent), sv.agentTable.Responds(a.Agent)),
			compareBool(mustStay(a), mustStay(b)), cmp.Compare(a.Index, b.Index))
	})
	sv.canaryIndexes = map[int]bool{}
	for _, i := range candidates {
		if len(sv.canaryIndexes) < sv.canariesWanted() {
			sv.canaryIndexes[i.Index] = true
		}
	}
}

// chooseGlobalCanaries picks new canaries among the nodes in service that match both definitions.
func (u updater) chooseGlobalCanaries(slots []*slot) {
	if !u.inCanary() {
		return
	}
	var candidates []*Instance
	for _, i := range u.Instances {
		if u.isCanary(i) { // it stays the canary while its node is out of service
			candidates = append(candidates, i)
		}
	}
	matches := u.launchMatcher(u.App)
	for _, sl := range slots {
		if len(sl.all) > 0 && !u.isCanary(sl.all[0]) && u.global.unresolved[sl.agent] == "" &&
			matches(u.agentTable.ByID[sl.agent].Node) {
			candidates = append(candidates, sl.all[0])
		}
	}
	hasStarted := slices.ContainsFunc(candidates, u.isCanary) // a canary that starts uses the budget itself
	u.chooseCanaries(candidates, hasStarted || u.newBudget(&census{slots: slots}).spare > 0)
}

// convergeCanaries adds the canaries of a replicated service to its open slots, and kills those that must be replaced.
func (u updater) convergeCanaries(c *census) {
	if u.canariesAreExtra() {
		u.open = append(u.open, u.extraCanarySlots(c)...)
	}
	for _, i := range c.outdated {
		if u.canaryIndexes[i.Index] && i.Failing && i.Phase() != instance.Stopping {
			u.kill(u.now, i) // an unhealthy service must not block its fix
		}
	}
	u.open = slices.DeleteFunc(u.open, func(sl *slot) bool {
		sl.canary = sl.canary || u.canaryIndexes[sl.index]
		return sl.canary && sl.dormant != nil && sl.dormant.BackingOff(u.now, u.App)
	})
}

func (u updater) extraCanarySlots(c *census) (open []*slot) {
	canaries := slices.Clone(c.canaries)
	slices.SortStableFunc(canaries, func(a, b *Instance) int {
		return cmp.Compare(u.availability(b), u.availability(a))
	})
	used := map[int]bool{}
	belowFloor := u.newBudget(c).spare < 0 // surplus canaries may then be the last instances that serve
	for _, i := range canaries {
		surplus := used[i.Index] || len(used) >= u.canariesWanted()
		if !surplus {
			used[i.Index] = true
		}
		switch {
		case i.Dormant && surplus:
			u.deleteInstance(i)
		case u.exited(i):
		case i.Phase() == instance.Dormant:
			open = append(open, &slot{index: i.Index, dormant: i, canary: true})
		case i.Phase() == instance.Stopping:
		case surplus && !(belowFloor && u.coversStop(i)), i.Evacuation >= driver.Maintenance, i.Inactive(u.now, u.App):
			u.kill(u.now, i)
			u.changed[u.id] = true
		case i.Failing && i.Unreachable.IsZero():
			u.killUnhealthy(i)
		}
	}
	add := func(index int) {
		if len(used) < u.canariesWanted() && !used[index] {
			used[index], open = true, append(open, &slot{index: index, canary: true})
		}
	}
	for _, sl := range c.slots {
		add(sl.index)
	}
	for index := range u.canariesWanted() { // the previous version may not have been placed
		add(index)
	}
	return open
}

// bypassBackoff lets canaries start while the other instances wait for the service's backoff.
func (sv *Service) bypassBackoff(now time.Time) {
	if now.Before(sv.BackoffUntil) && sv.opensCanary() && !sv.Active.IsGlobal() {
		sv.open, sv.missing = slices.DeleteFunc(sv.open, func(sl *slot) bool { return !sl.canary }), 0
	}
}

func (sv *Service) opensCanary() bool {
	return sv.inCanary() && sv.hasOpenSlot(func(sl *slot) bool { return sl.canary })
}

// readyCanaries returns the number of ready canaries, and when the last one became ready.
func (sv *Service) readyCanaries() (n int, since time.Time) {
	for _, i := range sv.Instances {
		if sv.isCanary(i) && ((sv.available(i) && !i.Unproven) || sv.completed(i)) {
			n, since = n+1, slices.MaxFunc([]time.Time{since, i.Started, i.Since}, time.Time.Compare)
		}
	}
	return n, since
}

// canariesNeeded returns how many canaries must be ready for a promotion. It is at least 1.
func (sv *Service) canariesNeeded() int {
	if sv.canaryIndexes != nil {
		return max(len(sv.canaryIndexes), 1)
	}
	return max(sv.canariesWanted(), 1)
}

func (u updater) autoPromote() {
	ready, since := u.readyCanaries()
	if !u.App.UpgradeStrategy.AutoPromote || ready < u.canariesNeeded() {
		return
	}
	if u.now.Sub(since).Abs() < autoPromoteWait {
		u.recheck = driver.Earliest(u.recheck, since.Add(autoPromoteWait))
		return
	}
	u.promote()
}

// Promote rolls out the update that awaits promotion, and returns its deployment. Unless force is set, all canaries
// must be ready. An update in waves advances by one wave.
func (s *Scheduler) Promote(now time.Time, id string, force bool) (*Deployment, error) {
	s.settle(now)
	sv := s.services[id]
	switch {
	case sv == nil || sv.App == nil:
		return nil, fmt.Errorf("app '%s' %w", id, definition.ErrUnknown)
	case !sv.inCanary() || sv.deployment == nil:
		return nil, &definition.StateError{Message: fmt.Sprintf("%s has no update that awaits promotion", id)}
	case sv.inRollout():
		return s.changeRollout(now, id, func(sv *Service) error { return sv.promoteWave(force) })
	}
	if sv.isRejected() {
		return nil, &definition.StateError{Message: fmt.Sprintf("%s: %s; deploy a fix, roll back, or set ignoreErrors",
			id, sv.trial.Rejection.Cause)}
	}
	if ready, _ := sv.readyCanaries(); ready < sv.canariesNeeded() && !force {
		return nil, &definition.StateError{Message: fmt.Sprintf(
			"%s: only %d of %d canaries are ready; wait, roll back, or force the promotion",
			id, ready, sv.canariesNeeded())}
	}
	d := sv.deployment
	sv.promote()
	s.Tick(now)
	return d, nil
}

func (sv *Service) promote() {
	sv.activate()
	sv.recordProgress(sv.lastSettled)
	sv.store()
	sv.changed[sv.id] = true
}

// CanaryStatus describes an update that awaits promotion.
type CanaryStatus struct {
	StableVersion string `json:"stableVersion"` // the version that the other instances run
	Wanted        int    `json:"wanted"`
	Ready         int    `json:"ready"`
	StableReady   int    `json:"stableReady"` // ready instances that are not canaries
	Promotable    bool   `json:"promotable"`  // all canaries are ready
	Message       string `json:"message"`

	Rollout *RolloutStatus `json:"rollout,omitempty"` // nil unless the update has waves
}

func (sv *Service) canaryStatus() *CanaryStatus {
	if !sv.inCanary() {
		return nil
	}
	st := &CanaryStatus{StableVersion: sv.Active.Version, Wanted: sv.canariesNeeded()}
	for _, a := range sv.versions { // prefer the last version, because the first may have left the history
		if sameConfig(a, sv.Active) {
			st.StableVersion = a.Version
		}
	}
	st.Ready, _ = sv.readyCanaries()
	for _, i := range sv.Instances {
		if !sv.isCanary(i) && sv.available(i) {
			st.StableReady++
		}
	}
	st.Promotable = st.Ready >= st.Wanted
	st.Message = fmt.Sprintf("%d of %d canaries ready", st.Ready, st.Wanted)
	switch {
	case sv.inRollout() && sv.global != nil:
		sv.describeRollout(st)
	case st.Promotable && sv.App.UpgradeStrategy.AutoPromote:
		st.Message += fmt.Sprintf(", promoted after %v without a failure", autoPromoteWait)
	case st.Promotable:
		st.Message += ", waiting for promotion"
	}
	return st
}

// ShouldAdvance reports whether the update waits only for instances, and not for a user or a time.
func (st *CanaryStatus) ShouldAdvance() bool {
	return !st.Promotable && (st.Rollout == nil || st.Rollout.State == RolloutUpdating)
}
