package definition

import (
	"cmp"
	"slices"

	"muster/offers/extension/tasklabel"
)

// Offline sets what a node does with the service's instances while it has no leader.
type Offline struct {
	Restart   *bool   `json:"restart,omitempty"`          // restart failed instances; nil means true
	StopAfter float64 `json:"stopAfterSeconds,omitempty"` // when to stop the instances; 0 means never
}

// RestartsOffline reports whether a node without a leader restarts the instances. It cannot restart a custom executor
// or a revocable task.
func (a *App) RestartsOffline() bool {
	return !a.Revocable && !a.HasCustomExecutor() && (a.Offline.Restart == nil || *a.Offline.Restart)
}

// LongestKillGracePeriod returns the longest kill grace period that the definition sets or gets for its volumes, in
// seconds, or 0.
func (a *App) LongestKillGracePeriod() (longest float64) {
	unset := 0.0
	if a.hasWritableVolume() {
		unset = tasklabel.VolumeGracePeriod.Seconds()
	}
	if a.Pod == nil {
		return *cmp.Or(a.KillGracePeriod, &unset)
	}
	for _, c := range a.Pod.Containers {
		longest = max(longest, *cmp.Or(cmp.Or(c.Lifecycle, &Lifecycle{}).KillGracePeriod, &unset))
	}
	return longest
}

func (a *App) hasWritableVolume() bool {
	if a.Pod != nil {
		return slices.ContainsFunc(a.Pod.Volumes, func(v PodVolume) bool { return v.Host != "" || v.Persistent != nil })
	}
	writable := func(v Volume) bool { return v.Mode != "RO" && v.Secret == "" && v.Config == "" }
	return a.Container != nil && slices.ContainsFunc(a.Container.Volumes, writable)
}

func (a *App) validateOffline(v *violations) {
	v.seconds("/offline/stopAfterSeconds", a.Offline.StopAfter)
	if a.HasCustomExecutor() && a.Offline.Restart != nil && *a.Offline.Restart {
		v.add("/offline/restart", "got true, but a node cannot restart a custom executor")
	}
}
