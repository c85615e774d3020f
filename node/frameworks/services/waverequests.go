package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
)

// RolloutState tells what an update in waves is doing.
type RolloutState string

// The states of a rollout.
const (
	RolloutUpdating  RolloutState = "updating"
	RolloutObserving RolloutState = "observing" // in the pause after a wave
	RolloutManual    RolloutState = "manual"    // waits for a promotion
	RolloutScheduled RolloutState = "scheduled" // waits for the time window
	RolloutPaused    RolloutState = "paused"    // by a user
	RolloutBlocked   RolloutState = "blocked"   // too few of the wave's nodes can be updated
	RolloutStopped   RolloutState = "stopped"   // after too many failures
)

// RolloutStatus describes an update in waves.
type RolloutStatus struct {
	Wave  int          `json:"wave"` // counts from 1
	Waves int          `json:"waves"`
	State RolloutState `json:"state"`
}

// PauseRollout keeps a rollout from updating further nodes.
func (s *Scheduler) PauseRollout(now time.Time, id string) (*Deployment, error) {
	return s.changeRollout(now, id, func(sv *Service) error {
		sv.rollout.Paused = true
		return nil
	})
}

// ResumeRollout continues a paused or stopped rollout. After a stop, the failures so far no longer count.
func (s *Scheduler) ResumeRollout(now time.Time, id string) (*Deployment, error) {
	return s.changeRollout(now, id, func(sv *Service) error {
		sv.rollout.Paused = false
		if sv.isRejected() {
			sv.retryTrial(now)
		}
		if sv.rolloutStopped() {
			sv.rollout.Failed, sv.rollout.Cause = nil, ""
		}
		return nil
	})
}

// promoteWave starts the next wave. With force, it skips the nodes that are in the middle of their update.
func (sv *Service) promoteWave(force bool) error {
	switch st := sv.canaryStatus(); {
	case sv.rollout.Paused || sv.rolloutStopped() || sv.isRejected():
		return &definition.StateError{Message: fmt.Sprintf("%s: %s; run `muster service resume %[1]s` first", sv.id,
			st.Message)}
	case !st.Promotable && !force:
		return &definition.StateError{Message: fmt.Sprintf("%s: %s; wait, roll back, or force the promotion", sv.id,
			st.Message)}
	}
	for _, i := range sortByIndex(slices.Collect(maps.Values(sv.global.wave.pending))) {
		if p := sv.pulls[i.Agent]; sv.canaryIndexes[i.Index] && (!sv.ready(i) || p != nil && sv.awaits(p)) {
			sv.rollout.Skipped = append(sv.rollout.Skipped, i.Agent)
		}
	}
	sv.startNextWave()
	return nil
}

func (s *Scheduler) changeRollout(now time.Time, id string, change func(*Service) error) (*Deployment, error) {
	s.settle(now)
	sv := s.services[id]
	switch {
	case sv == nil || sv.App == nil:
		return nil, fmt.Errorf("app '%s' %w", id, definition.ErrUnknown)
	case !sv.inRollout() || sv.deployment == nil || sv.global == nil:
		return nil, &definition.StateError{Message: id + " is not being updated in waves: see upgradeStrategy.rollout"}
	}
	d := sv.deployment
	if err := change(sv); err != nil {
		return nil, err
	}
	sv.store()
	sv.scope = scope{}
	s.changed[id] = true
	s.Tick(now)
	return d, nil
}

// describeRollout completes the status of an update in waves.
func (sv *Service) describeRollout(st *CanaryStatus) {
	r, p := sv.rollout, sv.global.wave
	state, detail := sv.rolloutState()
	if state == RolloutUpdating {
		var hosts []string
		for _, i := range p.pending {
			hosts = append(hosts, i.Host)
		}
		detail += ListNames(hosts)
	}
	st.Rollout = &RolloutStatus{Wave: r.Wave + 1, Waves: len(sv.App.UpgradeStrategy.Rollout.Waves) + 1, State: state}
	st.Promotable = state == RolloutManual || state == RolloutObserving
	st.Message = fmt.Sprintf("wave %d of %d: %d of %d ready, %s", r.Wave+1, st.Rollout.Waves, p.ready, p.size, detail)
}

func (sv *Service) rolloutState() (_ RolloutState, detail string) {
	r, spec, p := sv.rollout, sv.App.UpgradeStrategy.Rollout, sv.global.wave
	switch {
	case sv.rolloutStopped():
		return RolloutStopped, fmt.Sprintf("stopped after a failure on %s (%s)", ListNames(r.Failed), r.Cause)
	case sv.isRejected():
		return RolloutStopped, "stopped, because " + sv.trial.Rejection.Cause
	case r.Paused:
		return RolloutPaused, "paused"
	case p.closed:
		return RolloutScheduled, sv.describeWindow()
	case len(p.pending) > 0:
		return RolloutUpdating, "updating " // Degraded calls this after each event, so describeRollout adds the hosts
	case p.size == 0:
		return RolloutBlocked, "no node matches the wave"
	case !p.complete:
		return RolloutBlocked, "too many of its nodes are unavailable or have failed"
	case spec.AllWaves()[r.Wave].Manual:
		return RolloutManual, "waiting for promotion"
	}
	return RolloutObserving, "the next wave starts at " + r.ReadySince.Add(seconds(spec.Pause)).UTC().Format(time.RFC3339)
}

func (sv *Service) describeWindow() string {
	if !sv.App.UpdatesInWaves() || sv.App.UpgradeStrategy.Rollout.Window == nil { // it has just been removed
		return "waiting"
	}
	w := sv.App.UpgradeStrategy.Rollout.Window
	return strings.TrimSpace(fmt.Sprintf("waiting for the window %s-%s %s %s",
		w.Start, w.End, cmp.Or(w.TimeZone, "UTC"), strings.Join(w.Days, ",")))
}

// rolloutProblem returns why a rollout needs attention, or "".
func (sv *Service) rolloutProblem() string {
	if sv.inRollout() && sv.global != nil {
		if state, _ := sv.rolloutState(); state == RolloutStopped || state == RolloutBlocked {
			return "cannot continue its update: " + sv.canaryStatus().Message
		}
	}
	return ""
}
