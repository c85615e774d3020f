package app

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

func (a *App) validateRestartPolicy(v *violations) {
	switch a.RestartPolicy {
	case "", RestartAlways, RestartOnFailure, RestartNever:
	default:
		v.add("/restartPolicy", "got %q, expected always, on-failure or never", a.RestartPolicy)
	}
}
