package instance

import (
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/runner/driver"
)

// Inactive reports whether the instance must be replaced because its agent has been unreachable for too long. An
// instance with volumes is never inactive.
func (i *Instance) Inactive(now time.Time, a *definition.App) bool {
	return i.expires(a) && !now.Before(i.Unreachable.Add(i.RebootWait).Add(replaceAfter(a)))
}

func (i *Instance) expires(a *definition.App) bool {
	return !i.Unreachable.IsZero() && !a.UnreachableStrategy.Disabled && !i.Resident()
}

// stopMargin covers the time that an agent needs to notice that it has no leader, and its default kill grace period.
const stopMargin = 30 * time.Second

// replaceAfter returns how long an instance must be unreachable before it is replaced. An instance with a time limit is
// replaced only when its agent has stopped it.
func replaceAfter(a *definition.App) time.Duration {
	wait := definition.Duration(a.UnreachableStrategy.InactiveAfter)
	if a.Offline.StopAfter > 0 {
		wait = max(wait, definition.Duration(a.Offline.StopAfter+a.LongestKillGracePeriod()+stopMargin.Seconds()))
	}
	return wait
}

// Deadline returns when the instance's next timeout expires, or the zero time if it has none.
func (i *Instance) Deadline(now time.Time, a *definition.App) time.Time {
	switch {
	case i.Dormant:
		if i.Backoff.Until.After(now) {
			return i.Backoff.Until
		}
	case !i.Killed.IsZero():
		return i.Killed.Add(driver.RetryInterval)
	case i.expires(a):
		for _, after := range []time.Duration{replaceAfter(a), definition.Duration(a.UnreachableStrategy.ExpungeAfter)} {
			if t := i.Unreachable.Add(i.RebootWait).Add(after); t.After(now) {
				return t
			}
		}
	}
	return time.Time{}
}

// Backoff delays the restart of a single instance. Global services and canaries use it instead of the service's
// backoff, so that one broken node or version does not delay the other instances.
type Backoff struct {
	Delay time.Duration `json:"delay,omitempty"`
	Until time.Time     `json:"until,omitzero"`
}

// MinLaunchInterval is the minimum time between two launches when tasks keep exiting on their own.
const MinLaunchInterval = time.Second

// LimitLaunchRate prevents a tight restart loop when no backoff applies. No backoff applies if the service has none
// configured, or if its executor reports each task as killed. The argument launched is the launch time of the task that
// has just ended.
func (b *Backoff) LimitLaunchRate(now, launched time.Time) {
	if next := launched.Add(MinLaunchInterval); next.After(now) && next.After(b.Until) {
		b.Until = next
	}
}

// Increase delays the next launch after a failure. The delay is reset once there has been no failure
// for longer than the maximum delay.
func (b *Backoff) Increase(now time.Time, a *definition.App) {
	delay := b.Delay.Seconds() * a.BackoffFactor
	if b.Delay == 0 || now.After(b.Until.Add(definition.Duration(a.MaxLaunchDelaySeconds))) {
		delay = a.BackoffSeconds
	}
	b.Delay = definition.Duration(min(delay, a.MaxLaunchDelaySeconds))
	b.Until = now.Add(b.Delay)
}

// BackingOff reports whether a dormant instance must wait before it restarts with the definition a.
func (i *Instance) BackingOff(now time.Time, a *definition.App) bool {
	if latest := now.Add(max(i.Backoff.Delay, MinLaunchInterval)); i.Backoff.Until.After(latest) {
		i.Backoff.Until = latest // the clock was set back
	}
	return i.Config == a.VersionInfo.LastConfigChange && now.Before(i.Backoff.Until)
}
