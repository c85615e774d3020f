package services

import (
	"slices"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/runner/driver"
)

// expire handles a service's timeouts: it retries kills, and times out unreachable instances. It also corrects stored
// times that lie in the future because the clock was set back.
func (u updater) expire() {
	if latest := u.now.Add(max(u.Delay, instance.MinLaunchInterval)); u.BackoffUntil.After(latest) {
		u.BackoffUntil = latest
	}

	hasNoTimeout := func(i *Instance) bool {
		return i.Unreachable.IsZero() && !i.WasInactive && !i.Spare && !u.isKillOverdue(i)
	}
	for _, i := range sortByIndex(slices.DeleteFunc(inScope(u.scope, u.placed), hasNoTimeout)) {
		if i.Unreachable.After(u.now) {
			i.Unreachable = u.now
		}
		u.reportInactive(i)
		if i.Phase() != instance.Dormant {
			u.expireInstance(i)
		}
	}
}

// expireInstance handles the timeouts of an instance that has a task.
func (u updater) expireInstance(i *Instance) {
	stopping := i.Phase() == instance.Stopping

	switch {
	case stopping && !i.Unreachable.IsZero() && !u.awaitsWriter(i):
		// The kill cannot be confirmed while the agent is unreachable. The leader delivers it if the agent returns.
		u.suspend(i)
	case u.mayExpunge(i):
		u.deleteInstance(i)
		u.keepIndex(i, false)
	case !stopping && i.Spare:
		u.kill(u.now, i)
	case u.isKillOverdue(i):
		u.kill(u.now, i)
	}
}

// isKillOverdue reports whether the request to kill an instance must be repeated.
func (u updater) isKillOverdue(i *Instance) bool {
	if i.Phase() != instance.Stopping {
		return false
	}
	return i.Killed.After(u.now) || !u.now.Before(i.Killed.Add(driver.RetryInterval))
}

// mayExpunge reports whether an instance has been unreachable long enough to be forgotten. One that has no ready
// replacement is kept, so that it continues if its agent returns. So is one whose files would otherwise be deleted.
func (u updater) mayExpunge(i *Instance) bool {
	if u.awaitsReturn(i) {
		return false
	}
	deadline := i.Unreachable.Add(i.RebootWait).Add(seconds(u.Active.UnreachableStrategy.ExpungeAfter))
	return i.Inactive(u.now, u.Active) && !u.now.Before(deadline) && (i.Spare || u.hasReadyTwin(i))
}

// hasReadyTwin reports whether a ready instance has the same index as i.
func (sv *Service) hasReadyTwin(i *Instance) bool {
	return slices.ContainsFunc(sv.placed.AtIndex[i.Index], func(o *Instance) bool { return !o.Spare && sv.ready(o) })
}
