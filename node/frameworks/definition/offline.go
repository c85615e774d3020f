package definition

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

// LongestKillGracePeriod returns the longest kill grace period that the definition sets, in seconds, or 0.
func (a *App) LongestKillGracePeriod() (longest float64) {
	if a.KillGracePeriod != nil {
		longest = *a.KillGracePeriod
	}
	if a.Pod != nil {
		for _, c := range a.Pod.Containers {
			if c.Lifecycle != nil && c.Lifecycle.KillGracePeriod != nil {
				longest = max(longest, *c.Lifecycle.KillGracePeriod)
			}
		}
	}
	return longest
}

func (a *App) validateOffline(v *violations) {
	v.seconds("/offline/stopAfterSeconds", a.Offline.StopAfter)
	if a.HasCustomExecutor() && a.Offline.Restart != nil && *a.Offline.Restart {
		v.add("/offline/restart", "got true, but a node cannot restart a custom executor")
	}
}
