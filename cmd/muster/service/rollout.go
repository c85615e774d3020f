package service

import (
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/app"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
)

// maxFollowedPause is the longest pause between waves that a command waits for.
const maxFollowedPause = 10 * time.Minute

func pauseCommand() *cobra.Command {
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		var d deployed
		if err := nodes.SendJSON(c.Context(), http.MethodPost, appPath(args[0])+"/pause", nil, &d); err != nil {
			return err
		}
		return output.Result(c, d, "paused the update of %s: run `muster rollout resume %[1]s` to continue", args[0])
	}
	return command("pause SERVICE", "Pause an update in waves", cli.ExactlyOneArg("SERVICE"), run)
}

func resumeCommand() *cobra.Command {
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		return change(c, nodes, http.MethodPost, appPath(args[0])+"/resume", nil)
	}
	c := command("resume SERVICE", "Continue an update in waves that was paused or has stopped",
		cli.ExactlyOneArg("SERVICE"), run)
	c.Aliases = []string{"retry"}
	return withWaitFlag(c)
}

// checkRolloutContinues returns an error if a rollout has stopped, and the cluster will not roll it back.
func checkRolloutContinues(c *cobra.Command, a *marathon.App) error {
	if a.CanaryStatus.Rollout.State != services.RolloutStopped || c.Flags().Changed("undo-after") {
		return nil
	}
	return fmt.Errorf("%s: %s: %s", a.ID, a.CanaryStatus.Message, rolloutAdvice(a))
}

// rolloutWaitsLong reports whether a rollout waits for a user, its window or a long pause.
func rolloutWaitsLong(a *marathon.App) bool {
	state := a.CanaryStatus.Rollout.State
	return state == services.RolloutManual || state == services.RolloutPaused || state == services.RolloutScheduled ||
		state == services.RolloutObserving && app.Duration(a.UpgradeStrategy.Rollout.Pause) > maxFollowedPause
}

// rolloutAdvice names the commands that apply to a rollout in its current state.
func rolloutAdvice(a *marathon.App) string {
	var next string
	switch a.CanaryStatus.Rollout.State {
	case services.RolloutManual:
		next = "`muster rollout promote %s` starts the next wave"
	case services.RolloutPaused:
		next = "`muster rollout resume %s` continues the update"
	case services.RolloutStopped:
		next = "`muster rollout resume %s` continues without the failed nodes"
	case services.RolloutBlocked:
		next = "`muster rollout promote --force %s` skips the wave"
	default:
		next = "the update continues by itself; `muster rollout pause %s` pauses it"
	}
	return fmt.Sprintf(next+"; `muster service rollback %[1]s` abandons the update", a.ID)
}
