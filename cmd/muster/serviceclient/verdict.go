package serviceclient

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
)

// verdictOn returns the leader's verdict on a service that the command waits for. It returns nil for other services,
// and from a leader of 0.7.0 whose cluster has not adopted its defaults. a may be nil.
func (f *follower) verdictOn(a *marathon.App) *services.Verdict {
	if a == nil || f.change.Deleted != nil || a.Version > f.change.Version || slices.Contains(f.change.Ignored, a.ID) {
		return nil
	}
	return a.Assessment.Verdict
}

// checkVerdicts returns an error for the services whose deployment has failed, unless the cluster will roll it back.
// It records the causes, because a rollback erases them.
func (f *follower) checkVerdicts(apps appsByID) error {
	var failures []error
	for _, id := range slices.Sorted(maps.Keys(apps)) {
		a := apps[id]
		switch v := f.verdictOn(a); {
		case v.Failed() && !v.RollsBack:
			failures = append(failures, DeploymentError(a))
		case v.Failed():
			f.causes[id] = v.Cause
		case v.Pending() && a.LastFailure != nil && a.LastFailure.Version >= a.VersionInfo.LastConfigChange:
			f.causes[id] = fmt.Sprintf("last failure on %s: %s", a.LastFailure.Host, a.LastFailure.Message)
		case v.Pending():
			f.causes[id] = a.Assessment.Details()
		case v != nil:
			delete(f.causes, id)
		}
	}
	return errors.Join(failures...)
}

// awaitsVerdict reports whether a service has no verdict although the deployment has ended. That happens after a first
// deployment, if it has no checks or an instance fails right away.
func (f *follower) awaitsVerdict(apps appsByID) bool {
	for _, a := range apps {
		if f.verdictOn(a).Pending() && len(a.Deployments) == 0 {
			return true
		}
	}
	return false
}

// withCauses adds to the error of an aborted deployment what its services were waiting for.
func (f *follower) withCauses(err error) error {
	for _, id := range slices.Sorted(maps.Keys(f.causes)) {
		err = fmt.Errorf("%w\n%s was not stable: %s", err, id, f.causes[id])
	}
	return err
}

// DeploymentError describes the failed verdict of a service.
func DeploymentError(a *marathon.App) error {
	v := a.Assessment.Verdict
	text := fmt.Sprintf("%s: the deployment has failed: %s", a.ID, v.Cause)
	if old := a.Assessment.Ready - a.Assessment.UpToDate; old > 0 {
		text += fmt.Sprintf("\nInstances that still run an earlier version: %d", old)
	}
	if v.Task != "" {
		text += fmt.Sprintf("\nFor the output, see `muster service logs %s`", a.ID)
	}
	if v.Rejected() {
		return fmt.Errorf("%s\nThe update has stopped: %s", text, v.Remedy)
	}
	if a.Exited.Failure() == nil {
		return fmt.Errorf("%s\nThe cluster keeps trying: %s", text, v.Remedy)
	}
	return fmt.Errorf("%s\nThe instance stays stopped: %s", text, v.Remedy)
}
