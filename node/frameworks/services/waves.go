package services

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/offers/mesos"
)

// A rollout is a canary update whose set of canaries grows with each wave. The final wave ends with the promotion.

// rollout is the stored progress of an update in waves. It outlives the promotion, because the time window also applies
// to nodes that return later.
type rollout struct {
	Config     string    `json:"config"` // the LastConfigChange of the update
	Wave       int       `json:"wave"`   // counts from 0
	ReadySince time.Time `json:"readySince,omitzero"`
	Paused     bool      `json:"paused,omitempty"`

	// Failed holds the hosts on which the update has failed since it was last resumed, and Cause the last failure.
	Failed []string `json:"failed,omitempty"`
	Cause  string   `json:"cause,omitempty"`
	// Skipped holds the agents that the rollout does not wait for: the failed ones, and those that a user has skipped.
	Skipped []string `json:"skipped,omitempty"`
}

// waveProgress describes the current wave at the last reconciliation.
type waveProgress struct {
	size, ready int                  // of the wave's nodes
	pending     map[string]*Instance // the instances that the wave waits for, by agent ID
	outdated    bool                 // some of those had an earlier version when the wave was last planned
	complete    bool
	closed      bool // instances wait for the time window
}

func (sv *Service) inRollout() bool {
	return sv.inCanary() && sv.App.UpdatesInWaves() && sv.rollout != nil && sv.rollout.Config == sv.CanaryConfig
}

func (sv *Service) rolloutStopped() bool {
	return sv.inRollout() && len(sv.rollout.Failed) > sv.App.UpgradeStrategy.Rollout.MaxFailures
}

func (sv *Service) rolloutSkips(agent string) bool {
	return sv.rollout != nil && slices.Contains(sv.rollout.Skipped, agent)
}

// beginRollout starts with the first wave, unless the update continues the same configuration. A pause stays in effect,
// so that a changed secret does not end it.
func (sv *Service) beginRollout() {
	switch old := cmp.Or(sv.rollout, &rollout{}); {
	case !sv.App.UpdatesInWaves():
		sv.rollout = nil
	case old.Config != sv.CanaryConfig:
		sv.rollout = &rollout{Config: sv.CanaryConfig, Paused: old.Paused}
	}
}

// syncRollout deletes the progress of a rollout that was rolled back or replaced, and handles removed waves.
func (u updater) syncRollout() {
	if u.rollout != nil && (!u.App.UpdatesInWaves() || u.Active == nil ||
		sameConfig(u.App, u.Active) && u.rollout.Config != u.App.VersionInfo.LastConfigChange) {
		u.rollout = nil
		u.store()
	}
	if u.inRollout() {
		u.rollout.Wave = min(u.rollout.Wave, len(u.App.UpgradeStrategy.Rollout.Waves))
	}
}

// holdVersion keeps an instance on its version, also if it restarts, unless that version could not start again.
func (u updater) holdVersion(i *Instance) {
	a := u.definitionOf(i)
	if a != u.Active && a.IsGlobal() && a.IsResident() == u.Active.IsResident() && a.Role == u.Active.Role &&
		placement.Matcher(a)(u.agentTable.ByID[i.Agent].Node) {
		setKey(&u.global.held, i.Index, a)
	}
}

// earlierDefinitions returns the definitions other than App from which tasks may still be launched.
func (sv *Service) earlierDefinitions() []*definition.App {
	all := []*definition.App{sv.Active}
	if sv.App.UpdatesInWaves() || len(sv.App.NodeLabels) > 0 {
		for _, i := range sv.sortedInstances() {
			if a := sv.definitionOf(i); !i.Spare && !slices.Contains(all, a) {
				all = append(all, a)
			}
		}
	}
	return all
}

// planRollout decides which instances may be updated now, and holds all others.
func (u updater) planRollout(byAgent map[string]*Instance, slots []*slot) {
	var due []*Instance // outdated instances whose wave has begun
	switch {
	case u.inRollout():
		for _, sl := range slots {
			if i := sl.instance(); i != nil && (i.Failing || u.isStillBroken(i)) {
				u.recordWaveFailure(i, cmp.Or(i.Cause, "unhealthy"))
			}
		}
		due = u.planWave(byAgent, slots)
		if u.rollout.Paused || u.rolloutStopped() || u.isRejected() {
			due = nil
		}
	case sameConfig(u.App, u.Active): // otherwise the next update waits for a dependency
		for _, sl := range slots {
			if i := sl.instance(); i != nil && !u.upToDate(i) {
				due = append(due, i)
			}
		}
	}
	if len(due)+len(u.scope.backlog.queued)+len(u.scope.backlog.pulling) > 0 {
		u.watchWindow()
	}
	if len(due) > 0 && !u.App.UpgradeStrategy.Rollout.Window.Contains(u.now) {
		due, u.global.wave.closed = nil, true
	}
	released := map[int]bool{}
	for _, i := range due {
		released[i.Index] = true
	}
	for agent, i := range byAgent {
		if _, known := u.agentTable.ByID[agent]; u.isCanary(i) {
			released[i.Index] = true
		} else if known && !released[i.Index] {
			u.holdVersion(i)
		}
	}
	if u.inRollout() {
		u.canaryIndexes = released
	}
}

// watchWindow reconciles the service whenever its time window may open or close.
func (u updater) watchWindow() {
	if u.App.UpgradeStrategy.Rollout.Window != nil {
		u.recheck = driver.Earliest(u.recheck, u.now.Truncate(time.Minute).Add(time.Minute))
	}
}

// keepsWavePlan reports whether the last result of planRollout still holds. It does if the only changes are ordinary
// steps of the nodes that the wave waits for, and some of those are left.
func (u updater) keepsWavePlan() bool {
	last := u.scope.global
	if len(last.unresolved) > 0 || !maps.Equal(u.skippedAgents, u.agentTable.Unresponsive()) {
		return false
	}

	left := len(last.wave.pending)
	for agent, changed := range u.scope.agents {
		if !changed && last.wave.pending[agent] == nil {
			continue
		}
		here := u.placed.OnAgent[agent]
		if last.wave.pending[agent] == nil || len(here) != 1 || !u.scope.canaryIndexes[here[0].Index] ||
			!u.isOrdinary(agent, last) {
			return false
		}
		if u.isUpdated(here[0]) {
			left--
		}
	}
	return left > 0
}

// followWavePlan takes the place of planRollout while keepsWavePlan holds.
func (u updater) followWavePlan() {
	p, wave := &u.global.wave, u.App.UpgradeStrategy.Rollout.AllWaves()[u.rollout.Wave]
	for agent := range u.scope.agents {
		here := u.placed.OnAgent[agent]
		if p.pending[agent] == nil || len(here) == 0 {
			continue
		}
		if !u.isUpdated(here[0]) {
			p.pending[agent] = here[0]
			continue
		}
		delete(p.pending, agent)
		if u.isInWave(wave, agent) {
			p.ready = min(p.ready+1, p.size)
		}
	}
	u.watchWindow()
}

// isUpdated reports whether a wave no longer waits for an instance.
func (sv *Service) isUpdated(i *Instance) bool {
	return sv.isCanary(i) && (sv.stable(i) || sv.completed(i))
}

func (sv *Service) isInWave(w definition.Wave, agent string) bool {
	return len(w.Labels) == 0 || w.Matches(sv.policy.TrustedLabels(agent))
}

// planWave measures the progress of the current wave. It returns the outdated instances of this and earlier waves.
func (u updater) planWave(byAgent map[string]*Instance, slots []*slot) (due []*Instance) {
	available := map[string]bool{}
	for _, sl := range slots {
		available[sl.agent] = u.agentTable.Responds(sl.agent) && u.global.unresolved[sl.agent] == "" &&
			!u.rolloutSkips(sl.agent)
	}
	candidates, waves := u.waveCandidates(byAgent), u.App.UpgradeStrategy.Rollout.AllWaves()
	chosen, p := map[*Instance]bool{}, &u.global.wave
	for _, w := range waves[:u.rollout.Wave+1] {
		isOutside := func(i *Instance) bool { return !u.isInWave(w, i.Agent) }
		members := slices.DeleteFunc(slices.Clone(candidates), isOutside)
		p.size, p.ready = (len(members)*w.Percent+99)/100, 0
		missing := p.size
		for _, i := range members {
			chosen[i] = chosen[i] || u.isCanary(i)
			if chosen[i] {
				missing--
			}
			if u.isUpdated(i) && u.agentTable.Responds(i.Agent) {
				p.ready = min(p.ready+1, p.size)
			}
		}
		for _, i := range members {
			if missing > 0 && !chosen[i] && available[i.Agent] {
				chosen[i], missing, due = true, missing-1, append(due, i)
			}
		}
	}
	for _, i := range candidates {
		if chosen[i] && available[i.Agent] && !u.isUpdated(i) {
			setKey(&p.pending, i.Agent, i)
			p.outdated = p.outdated || !u.isCanary(i)
		}
	}
	// A wave whose nodes are mostly offline has not tested the update.
	p.complete = len(p.pending) == 0 && p.ready > 0 && (2*p.ready >= p.size || u.inFinalWave())
	return due
}

// waveCandidates returns the instances that the update applies to, in the order in which waves choose them. Those that
// were already stopped come first, so that a node that returns does not take their place. Broken nodes come last.
func (u updater) waveCandidates(byAgent map[string]*Instance) []*Instance {
	stopped := func(i *Instance) bool {
		return i.Phase() == instance.Stopping && !i.Failing && !i.Restart || i.State == mesos.TaskState_TASK_KILLED.String()
	}
	matches := u.launchMatcher(u.App)
	return slices.DeleteFunc(slices.SortedFunc(maps.Values(byAgent), func(a, b *Instance) int {
		return cmp.Or(compareBool(stopped(b), stopped(a)), compareBool(u.wasBroken(a.Agent), u.wasBroken(b.Agent)),
			cmp.Compare(a.Index, b.Index))
	}), func(i *Instance) bool {
		m, known := u.agentTable.ByID[i.Agent]
		return !known || !matches(m.Node)
	})
}

func (sv *Service) inFinalWave() bool {
	return sv.rollout.Wave == len(sv.App.UpgradeStrategy.Rollout.Waves)
}

// advanceRollout starts the next wave if the current one has been complete for long enough.
func (u updater) advanceRollout() {
	r, spec, p := u.rollout, u.App.UpgradeStrategy.Rollout, u.global.wave
	since := r.ReadySince
	if p.outdated {
		since = time.Time{}
	} else if p.complete && (since.IsZero() || since.After(u.now)) {
		since = u.now
	}
	if !since.Equal(r.ReadySince) {
		r.ReadySince = since
		u.store()
	}
	switch end := since.Add(seconds(spec.Pause)); {
	case !p.complete || r.Paused || u.rolloutStopped() || spec.AllWaves()[r.Wave].Manual:
	case u.now.Before(end) && !u.inFinalWave():
		u.recheck = driver.Earliest(u.recheck, end)
	default:
		u.startNextWave()
	}
}

func (sv *Service) startNextWave() {
	if sv.inFinalWave() {
		sv.promote()
		return
	}
	sv.rollout.Wave, sv.rollout.ReadySince, sv.changed[sv.id] = sv.rollout.Wave+1, time.Time{}, true
	sv.store()
}

// recordWaveFailure counts a failure of the new version. Each node counts once.
func (u updater) recordWaveFailure(i *Instance, cause string) {
	if r := u.rollout; u.inRollout() && u.isCanary(i) && !u.rolloutSkips(i.Agent) {
		r.Skipped = append(r.Skipped, i.Agent)
		if !u.wasBroken(i.Agent) {
			r.Failed, r.Cause = append(r.Failed, i.Host), shortCause(cause)
		}
		u.store()
	}
}

// lostWithNode reports whether a task has ended because its node was restarted, lost or removed.
func lostWithNode(status *mesos.TaskStatus) bool {
	return status.GetReason() == mesos.TaskStatus_REASON_AGENT_RESTARTED || slices.Contains([]mesos.TaskState{
		mesos.TaskState_TASK_GONE, mesos.TaskState_TASK_GONE_BY_OPERATOR, mesos.TaskState_TASK_UNKNOWN,
		mesos.TaskState_TASK_LOST, mesos.TaskState_TASK_DROPPED,
	}, status.GetState())
}
