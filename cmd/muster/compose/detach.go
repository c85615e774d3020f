package compose

import (
	"context"
	"slices"
	"time"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/translate"
	"muster/node/frameworks/services/marathon"
)

// detachedStartTimeout limits how long `up -d` waits for containers that are starting.
const detachedStartTimeout = time.Minute

// awaitContainers waits until the containers of the services have started, and returns the latest state. A service that
// does not start is only a warning, because scripts use `up -d` to submit services that cannot run yet.
func (u *update) awaitContainers(ctx context.Context, state *deployed) (*deployed, error) {
	began, waiting := time.Now(), slices.Clone(u.units)
	ctx, cancel := context.WithTimeout(ctx, detachedStartTimeout)
	defer cancel()
	err := cli.Await(ctx, func() (bool, error) {
		latest, err := fetchDeployed(ctx, u.nodes, u.project.Name)
		if err != nil {
			return false, err
		}
		state = latest
		waiting = slices.DeleteFunc(waiting, func(unit *translate.Unit) bool {
			switch a := state.service(unit.ID); {
			case a == nil || hasStarted(a):
			case keepsFailing(u.current.service(unit.ID), a):
				warnf(u.cmd, "%s is not running: %s", unit.Name, a.LastFailure.Message)
			case time.Since(began) >= placementGrace && a.Assessment.LacksNode():
				warnf(u.cmd, "%s has not started; %s", unit.Name, a.Assessment.WaitMessage)
			default:
				return false
			}
			return true
		})
		return len(waiting) == 0, nil
	})
	if err != nil && u.cmd.Context().Err() == nil {
		for _, unit := range waiting {
			warnf(u.cmd, "stopped waiting for %s to start: %v; see `muster compose ps`", unit.Name, err)
		}
		return state, nil
	}
	return state, err
}

// isUnprovenUpdate reports whether a new configuration replaces a service's containers, and is not stable. Even `up -d`
// waits for that verdict, except for waves, which can take days. Both arguments may be nil.
func isUnprovenUpdate(before, a *marathon.App) bool {
	if before == nil || a == nil || before.Instances == 0 || a.UpgradeStrategy.Rollout != nil {
		return false
	}

	v := a.Assessment.Verdict
	return a.VersionInfo.LastConfigChange != before.VersionInfo.LastConfigChange && (v.Pending() || v.Failed())
}

// hasStarted reports whether the containers of a service's current configuration run or have exited.
func hasStarted(a *marathon.App) bool {
	wanted := a.Instances
	if a.IsGlobal() || a.CanaryStatus != nil { // the others may wait for an offline node or a promotion
		wanted = min(wanted, 1)
	}
	return a.Assessment.Started+len(a.Exited) >= wanted
}

// keepsFailing reports whether a service has failed during this command, or was already waiting to restart. before is
// nil for a new service.
func keepsFailing(before, a *marathon.App) bool {
	f := a.LastFailure
	return f != nil && f.Version >= a.VersionInfo.LastConfigChange &&
		(before == nil || before.LastFailure == nil || before.LastFailure.TaskID != f.TaskID ||
			before.Running+len(before.Exited) < before.Instances)
}
