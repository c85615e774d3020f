package storage

import (
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/agents"
)

// obstacleOnTarget returns why an instance, which may be nil, could not start on the target of its move, or "". The
// target and the constraints may have changed while the data was being copied.
func (mv *mover) obstacleOnTarget(vol *Volume, m *Move, live *Copy) string {
	if live == nil || live.Agent == m.Secondary.Agent {
		return ""
	}
	mv.agents.Refresh()
	target, known := mv.agents.ByID[m.Secondary.Agent]
	switch {
	case !known:
		return m.Secondary.Host + " is no longer in the cluster"
	case target.State != agents.Active:
		return fmt.Sprintf("%s is %s", target.Host, target.State)
	}
	if why := vol.moveRequest(m.Index, target.Agent).ExclusionReason(target.Node); why != "" {
		return fmt.Sprintf("the constraints now exclude %s (%s)", target.Host, why)
	}
	return ""
}

// recheckSoon reconciles a move again, because no event announces that one of its nodes is back or gone.
func (mv *mover) recheckSoon(now time.Time, m *Move) {
	if !m.Rechecking {
		m.Rechecking = true
		mv.timers.Schedule(now.Add(agents.PollInterval), func() {
			m.Rechecking = false
			mv.markChanged(m.Service)
		})
	}
}

// obstacleToStop returns why the tasks on a live copy, which may be nil, cannot stop for a move yet, or "".
func (mv *mover) obstacleToStop(now time.Time, vol *Volume, m *Move, live *Copy) string {
	if why := mv.obstacleOnTarget(vol, m, live); why != "" {
		return why
	}
	if vol.isDirectory {
		return mv.obstacleForUsers(vol, m, live)
	}
	if live == nil || m.SourceDown || vol.goesWithSharedVolume(m) {
		return "" // stopping it makes the service no less available
	}
	return vol.owner.ObstacleToStop(now, live.user, m.Secondary.Agent, m.Secondary.Host)
}

// goesWithSharedVolume reports whether a service's move goes with that of a group volume that all its instances
// mount. They all stop for that, and new ones wait for it.
func (vol *Volume) goesWithSharedVolume(m *Move) bool {
	return slices.ContainsFunc(vol.together(m), func(other *Move) bool {
		shared := vol.volumes[other.Service]
		return slices.Contains(vol.trackedVolumes(), shared) && shared.bindsUsers()
	})
}

// finish gives a move's index to its secondary copy. No task has the live copy, or its tasks were left behind.
func (mv *mover) finish(now time.Time, vol *Volume, m *Move) {
	previous, next := vol.liveAt(m.Index), m.Secondary
	old := previous
	if previous.IsLost() {
		old = nil // there is nothing to retain
	}

	// 1. The backups follow the switch while the move still describes both copies.
	mv.backups.followSwitch(now, vol, m)
	followers := mv.standbys.inheritedBy(vol, m)

	// 2. Exchange the copies. An earlier move that has retained the new one is left with nothing to confirm.
	earlier := vol.retainerOf(next)
	vol.switchTo(m.Index, next, moved)
	if earlier != nil && earlier != m {
		mv.remove(vol, earlier)
	}
	for _, c := range followers {
		c.Following = false
		vol.follow(c, next.id)
	}

	// 3. The move now retains the old copy.
	if old != nil && old.leftBehind && old.user != nil {
		mv.track(old.user)
	}
	m.From = nil
	m.SourceDown = false
	m.Complete(now, old, next)
	m.Successor = next.id
	mv.store(m)

	// 4. Start the tasks without a delay. The old data may have caused their failures.
	if vol.isDirectory {
		vol.resumeUsers(now, previous, next)
	} else if old != nil {
		vol.owner.ResetBackoff(next.Agent, old.id)
	} else {
		vol.owner.ResetBackoff(next.Agent, "")
	}
	mv.driver.Revive()
}
