package definition

import (
	"math"

	"muster/offers/extension/composelabel"
)

// Restart policies. Without a policy, every instance that exits is restarted, as in Marathon.
const (
	RestartAlways    = "always"
	RestartOnFailure = "on-failure"
	RestartNever     = "never"
)

// RestartsAfterExit reports whether an instance is restarted after its command has failed, or has exited with status 0.
func (a *App) RestartsAfterExit(failed bool) bool {
	return a.RestartPolicy != RestartNever && (failed || a.RestartPolicy != RestartOnFailure)
}

// RunsOnce reports whether a command is repeated neither after its exit nor after the loss or reboot of its node, like
// that of a Docker container with the restart policy "no".
func (a *App) RunsOnce() bool {
	if a.RestartPolicy != RestartNever || !a.UnreachableStrategy.Disabled {
		return false
	}
	if a.IsResident() || a.IsGlobal() { // these always have that strategy, so it does not show the user's intent
		return a.Labels[composelabel.RunsOnce] == "true"
	}
	return true
}

func (a *App) validateRestartPolicy(v *violations) {
	v.between("/maxRestarts", float64(a.MaxRestarts), 0, math.MaxInt32)
	if a.MaxRestarts > 0 && a.RestartPolicy != RestartOnFailure {
		v.add("/maxRestarts", "requires the restartPolicy on-failure")
	}
	switch a.RestartPolicy {
	case "", RestartAlways, RestartOnFailure, RestartNever:
	default:
		v.add("/restartPolicy", "got %q, expected always, on-failure or never", a.RestartPolicy)
	}
}
