package services

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/offers/mesos"
)

// A rollout is a canary update whose set of canaries grows with each wave. The final wave ends with the promotion.

// rollout is the stored progress of an update in waves. It outlives the promotion, because the time window also applies
// to nodes that return later.
type rollout struct {
	Config     string    `json:"config" since:"4"` // the LastConfigChange of the update
	Wave       int       `json:"wave" since:"4"`   // counts from 0
	ReadySince time.Time `json:"readySince,omitzero" since:"4"`
	Paused     bool      `json:"paused,omitempty" since:"4"`

	// Failed holds the hosts on which the update has failed since it was last resumed, and Cause the last failure.
	Failed []string `json:"failed,omitempty" since:"4"`
	Cause  string   `json:"cause,omitempty" since:"4"`
	// Skipped holds the agents that the rollout does not wait for: the failed ones, and those that a user has skipped.
	Skipped []string `json:"skipped,omitempty" since:"4"`
}

// waveProgress describes the current wave at the last reconciliation.
type waveProgress struct {
	size, ready int         // of the wave's nodes
	pending     []*Instance // the instances that the wave waits for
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
func (s *Scheduler) syncRollout(sv *Service) {
	if sv.rollout != nil && (!sv.App.UpdatesInWaves() || sv.Active == nil ||
		sameConfig(sv.App, sv.Active) && sv.rollout.Config != sv.App.VersionInfo.LastConfigChange) {
		sv.rollout = nil
		s.storeService(sv)
	}
	if sv.inRollout() {
		sv.rollout.Wave = min(sv.rollout.Wave, len(sv.App.UpgradeStrategy.Rollout.Waves))
	}
}

// holdVersion keeps an instance on its version, also if it restarts, unless that version could not start again.
func (s *Scheduler) holdVersion(sv *Service, i *Instance) {
	a := sv.definitionOf(i)
	if a != sv.Active && a.IsGlobal() && a.IsResident() == sv.Active.IsResident() && a.Role == sv.Active.Role &&
		placement.Matcher(a)(s.agentTable.byID[i.Agent].Node) {
		sv.global.held[i.Index] = a
	}
}

// earlierDefinitions returns the definitions other than App from which tasks may still be launched.
func (sv *Service) earlierDefinitions() []*app.App {
	all := []*app.App{sv.Active}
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
func (s *Scheduler) planRollout(now time.Time, sv *Service, byAgent map[string]*Instance, slots []*slot) {
	window := sv.App.UpgradeStrategy.Rollout.Window
	var due []*Instance // outdated instances whose wave has begun
	switch {
	case sv.inRollout():
		for _, sl := range slots {
			if i := sl.instance(); i != nil && i.Failing {
				s.recordWaveFailure(sv, i, cmp.Or(i.Cause, "unhealthy"))
			}
		}
		if due = s.planWave(sv, byAgent, slots); sv.rollout.Paused || sv.rolloutStopped() {
			due = nil
		}
	case sameConfig(sv.App, sv.Active): // otherwise the next update waits for a dependency
		for _, sl := range slots {
			if i := sl.instance(); i != nil && !sv.upToDate(i) {
				due = append(due, i)
			}
		}
	}
	if len(due) > 0 && window != nil {
		sv.recheck = driver.Earliest(sv.recheck, now.Truncate(time.Minute).Add(time.Minute))
		if !window.Contains(now) {
			due, sv.global.wave.closed = nil, true
		}
	}
	released := map[int]bool{}
	for _, i := range due {
		released[i.Index] = true
	}
	for agent, i := range byAgent {
		if _, known := s.agentTable.byID[agent]; sv.isCanary(i) {
			released[i.Index] = true
		} else if known && !released[i.Index] {
			s.holdVersion(sv, i)
		}
	}
	if sv.inRollout() {
		sv.canaryIndexes = released
	}
}

// planWave measures the progress of the current wave. It returns the outdated instances of this and earlier waves.
func (s *Scheduler) planWave(sv *Service, byAgent map[string]*Instance, slots []*slot) (due []*Instance) {
	available := map[string]bool{}
	for _, sl := range slots {
		available[sl.agent] = !sv.unresponsive[sl.agent] && sv.global.unresolved[sl.agent] == "" &&
			!sv.rolloutSkips(sl.agent)
	}
	candidates, waves := s.waveCandidates(sv, byAgent), sv.App.UpgradeStrategy.Rollout.AllWaves()
	chosen, p := map[*Instance]bool{}, &sv.global.wave
	isReady := func(i *Instance) bool { return sv.isCanary(i) && (sv.ready(i) || sv.completed(i)) }
	for _, w := range waves[:sv.rollout.Wave+1] {
		members := slices.DeleteFunc(slices.Clone(candidates), func(i *Instance) bool {
			return len(w.Labels) > 0 && !w.Matches(s.policy.LabelsOf(i.Agent))
		})
		p.size, p.ready = (len(members)*w.Percent+99)/100, 0
		missing := p.size
		for _, i := range members {
			if chosen[i] = chosen[i] || sv.isCanary(i); chosen[i] {
				missing--
			}
			if isReady(i) && !sv.unresponsive[i.Agent] {
				p.ready = min(p.ready+1, p.size)
			}
		}
		for _, i := range members {
			if missing > 0 && !chosen[i] && available[i.Agent] {
				chosen[i], missing, due = true, missing-1, append(due, i)
			}
		}
	}
	p.pending = slices.DeleteFunc(candidates, func(i *Instance) bool {
		return !chosen[i] || !available[i.Agent] || isReady(i)
	})
	// A wave whose nodes are mostly offline has not tested the update.
	p.complete = len(p.pending) == 0 && p.ready > 0 && (2*p.ready >= p.size || sv.inFinalWave())
	return due
}

// waveCandidates returns the instances that the update applies to, in the order in which waves choose them. Those that
// were already stopped come first, so that a node that returns does not take their place.
func (s *Scheduler) waveCandidates(sv *Service, byAgent map[string]*Instance) []*Instance {
	stopped := func(i *Instance) bool {
		return !i.Killed.IsZero() && !i.Failing && !i.Restart || i.State == mesos.TaskState_TASK_KILLED.String()
	}
	matches := placement.Matcher(sv.App)
	return slices.DeleteFunc(slices.SortedFunc(maps.Values(byAgent), func(a, b *Instance) int {
		return cmp.Or(compareBool(stopped(b), stopped(a)), cmp.Compare(a.Index, b.Index))
	}), func(i *Instance) bool {
		m, known := s.agentTable.byID[i.Agent]
		return !known || !matches(m.Node)
	})
}

func (sv *Service) inFinalWave() bool {
	return sv.rollout.Wave == len(sv.App.UpgradeStrategy.Rollout.Waves)
}

// advanceRollout starts the next wave if the current one has been complete for long enough.
func (s *Scheduler) advanceRollout(now time.Time, sv *Service) {
	r, spec, p := sv.rollout, sv.App.UpgradeStrategy.Rollout, sv.global.wave
	since := r.ReadySince
	if slices.ContainsFunc(p.pending, func(i *Instance) bool { return !sv.isCanary(i) }) {
		since = time.Time{}
	} else if p.complete && (since.IsZero() || since.After(now)) {
		since = now
	}
	if !since.Equal(r.ReadySince) {
		r.ReadySince = since
		s.storeService(sv)
	}
	switch end := since.Add(seconds(spec.Pause)); {
	case !p.complete || r.Paused || sv.rolloutStopped() || spec.AllWaves()[r.Wave].Manual:
	case now.Before(end) && !sv.inFinalWave():
		sv.recheck = driver.Earliest(sv.recheck, end)
	default:
		s.startNextWave(sv)
	}
}

func (s *Scheduler) startNextWave(sv *Service) {
	if sv.inFinalWave() {
		s.promote(sv)
		return
	}
	sv.rollout.Wave, sv.rollout.ReadySince, s.changed[sv.id] = sv.rollout.Wave+1, time.Time{}, true
	s.storeService(sv)
}

// recordWaveFailure counts a failure of the new version. Each node counts once.
func (s *Scheduler) recordWaveFailure(sv *Service, i *Instance, cause string) {
	if r := sv.rollout; sv.inRollout() && sv.isCanary(i) && !sv.rolloutSkips(i.Agent) {
		r.Failed, r.Skipped, r.Cause = append(r.Failed, i.Host), append(r.Skipped, i.Agent), shortCause(cause)
		s.storeService(sv)
	}
}

// lostWithNode reports whether a task has ended because its node was restarted, lost or removed.
func lostWithNode(status *mesos.TaskStatus) bool {
	return status.GetReason() == mesos.TaskStatus_REASON_AGENT_RESTARTED || slices.Contains([]mesos.TaskState{
		mesos.TaskState_TASK_GONE, mesos.TaskState_TASK_GONE_BY_OPERATOR, mesos.TaskState_TASK_UNKNOWN,
		mesos.TaskState_TASK_LOST, mesos.TaskState_TASK_DROPPED,
	}, status.GetState())
}
