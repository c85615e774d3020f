package serviceclient

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
)

// maxCanaryFailures is the number of failed canaries after which a command stops waiting for them.
const maxCanaryFailures = 3

// canaryWatch holds the task IDs of the failed canaries of each service.
type canaryWatch map[string][]string

// awaitingPromotion returns the services that a user must promote, if nothing else in the deployment's current step is
// still in progress. It returns an error if canaries keep failing.
func (w canaryWatch) awaitingPromotion(c *cobra.Command, apps appsByID, d marathon.Deployment) ([]*marathon.App, error) {
	if !slices.ContainsFunc(d.CurrentActions, func(a marathon.CurrentAction) bool { return a.Canary }) {
		return nil, nil
	}
	var waiting []*marathon.App
	busy := false
	for _, action := range d.CurrentActions {
		switch a := apps[action.App+action.Pod]; {
		case a == nil: // the service was deleted; the caller polls again
			busy = true
		case a.CanaryStatus == nil:
			busy = busy || !a.Assessment.RolledOut
		case a.CanaryStatus.Rollout != nil:
			if err := checkRolloutContinues(c, a); err != nil {
				return nil, err
			} else if rolloutWaitsLong(a) {
				waiting = append(waiting, a)
			} else {
				busy = true
			}
		case a.CanaryStatus.Promotable && !a.UpgradeStrategy.AutoPromote:
			waiting = append(waiting, a)
		default:
			if err := w.checkFailures(c, a); err != nil {
				return nil, err
			}
			busy = true
		}
	}
	if busy {
		return nil, nil
	}
	return waiting, nil
}

func (w canaryWatch) checkFailures(c *cobra.Command, a *marathon.App) error {
	if a.Assessment.Verdict != nil { // the leader counts the failures
		return nil
	}
	f := a.LastFailure
	if undo := c.Flags().Lookup("undo-after"); undo != nil && undo.Changed || // the cluster rolls back by itself
		f == nil || f.Version < a.VersionInfo.LastConfigChange || slices.Contains(w[a.ID], f.TaskID) {
		return nil
	}
	if w[a.ID] = append(w[a.ID], f.TaskID); len(w[a.ID]) < maxCanaryFailures {
		return nil
	}
	return fmt.Errorf("%s: the canary keeps failing: %s\nThe other instances run the stable version. "+
		"Deploy a fix, or run `muster service rollback %[1]s`", a.ID, f.Message)
}

func explainPromotion(c *cobra.Command, d marathon.Deployment, waiting []*marathon.App) {
	var ids []string
	for _, a := range waiting {
		if ids = append(ids, a.ID); a.CanaryStatus.Rollout != nil {
			output.Notef(c, "%s: %s", a.ID, RolloutAdvice(a))
			continue
		}
		output.Notef(c, "%s: run `muster service promote %[1]s` to update all instances, "+
			"or `muster service rollback %[1]s` to abandon the update", a.ID)
	}
	if d.CurrentStep < d.TotalSteps {
		output.Notef(c, "the services that depend on %s are updated after the promotion", strings.Join(ids, ", "))
	}
}

// maxFollowedPause is the longest pause between waves that a command waits for.
const maxFollowedPause = 10 * time.Minute

// checkRolloutContinues returns an error if a rollout has stopped, and the cluster will not roll it back.
func checkRolloutContinues(c *cobra.Command, a *marathon.App) error {
	if a.CanaryStatus.Rollout.State != services.RolloutStopped || c.Flags().Changed("undo-after") {
		return nil
	}
	return fmt.Errorf("%s: %s: %s", a.ID, a.CanaryStatus.Message, RolloutAdvice(a))
}

// rolloutWaitsLong reports whether a rollout waits for a user, its window or a long pause.
func rolloutWaitsLong(a *marathon.App) bool {
	state := a.CanaryStatus.Rollout.State
	return state == services.RolloutManual || state == services.RolloutPaused || state == services.RolloutScheduled ||
		state == services.RolloutObserving && definition.Duration(a.UpgradeStrategy.Rollout.Pause) > maxFollowedPause
}

// RolloutAdvice names the commands that apply to a rollout in its current state.
func RolloutAdvice(a *marathon.App) string {
	var next string
	switch a.CanaryStatus.Rollout.State {
	case services.RolloutManual:
		next = "`muster service promote %s` starts the next wave"
	case services.RolloutPaused:
		next = "`muster service resume %s` continues the update"
	case services.RolloutStopped:
		next = "`muster service resume %s` continues without the failed nodes"
		if a.Assessment.Verdict.Rejected() {
			next = "`muster service resume %s` gives the version another attempt"
		}
	case services.RolloutBlocked:
		next = "`muster service promote --force %s` skips the wave"
	default:
		next = "the update continues by itself; `muster service pause %s` pauses it"
	}
	return fmt.Sprintf(next+"; `muster service rollback %[1]s` abandons the update", a.ID)
}
