package services

import (
	"slices"
	"time"
)

// A broken node is one on which a global service was already failing when its update began. It gets the update, which
// may be the fix. Another failure there is no evidence against the update, and so neither delays nor stops it.

// recordBrokenNodes must be called when an update begins. A node is blamed only if its configuration works on at least
// half of the nodes that run it. Otherwise each in a series of bad updates would take down further nodes.
func (sv *Service) recordBrokenNodes(now time.Time) {
	if sv.Active == nil || sv.App == nil || sameConfig(sv.Active, sv.App) {
		return
	}
	var failing []*Instance
	surplus := map[string]int{} // of working over failing instances, by configuration
	for _, i := range sv.sortedInstances() {
		switch health := sv.healthOf(now, i); {
		case i.Spare || !sv.Active.IsGlobal():
		case health.Fault != "":
			failing = append(failing, i)
			surplus[i.Config]--
		case health.Ready:
			surplus[i.Config]++
		}
	}
	var broken []string
	for _, i := range failing {
		if surplus[i.Config] >= 0 || sv.wasBroken(i.Agent) {
			broken = append(broken, i.Agent)
		}
	}
	sv.brokenNodes = broken
}

func (sv *Service) wasBroken(agent string) bool { return slices.Contains(sv.brokenNodes, agent) }

// isStillBroken reports whether an instance on a broken node has been updated, and has failed again.
func (sv *Service) isStillBroken(i *Instance) bool {
	return sv.wasBroken(i.Agent) && i.Config == sv.target().VersionInfo.LastConfigChange &&
		(i.Backoff.Delay > 0 || i.Healthy != nil && !*i.Healthy)
}

// clearBrokenIfRecovered must be called before a failure is applied to an instance. If the instance has worked for a
// while until then, its node is no longer broken, and the failure counts.
func (u updater) clearBrokenIfRecovered(i *Instance) {
	if !u.wasBroken(i.Agent) || u.Active == nil || i.Config != u.target().VersionInfo.LastConfigChange {
		return
	}
	if !i.Started.IsZero() && u.checksHavePassed(i) && min(u.now.Sub(i.Started), u.now.Sub(i.Since)) >= crashExpiry {
		u.brokenNodes = slices.DeleteFunc(slices.Clone(u.brokenNodes), func(agent string) bool { return agent == i.Agent })
		u.store()
	}
}
