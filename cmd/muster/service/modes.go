package service

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

func promoteCommand() *cobra.Command {
	var force bool
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		query := url.Values{"force": {strconv.FormatBool(force)}}
		return change(c, nodes, http.MethodPost, appPath(args[0])+"/promote", nil, query)
	}
	c := withWaitFlag(command("promote SERVICE", "Roll a canary update out to all instances, or start the next wave",
		cli.ExactlyOneArg("SERVICE"), run))
	c.Flags().BoolVar(&force, "force", false, "promote the update even if its canaries are not ready")
	c.Long = `Promotes an update whose canaries are ready, and waits until all instances run the new version.

An update starts with canaries if the service sets upgradeStrategy.canary. To abandon the update instead,
run "muster service rollback SERVICE".

With upgradeStrategy.rollout, the command starts the next wave. --force skips the nodes that are not ready.`
	return c
}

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
			output.Notef(c, "%s: %s", a.ID, rolloutAdvice(a))
			continue
		}
		output.Notef(c, "%s: run `muster rollout promote %[1]s` to update all instances, "+
			"or `muster service rollback %[1]s` to abandon the update", a.ID)
	}
	if d.CurrentStep < d.TotalSteps {
		output.Notef(c, "the services that depend on %s are updated after the promotion", strings.Join(ids, ", "))
	}
}

func rebalanceCommand() *cobra.Command {
	c := withWaitFlag(command("rebalance SERVICE", "Spread a service's instances evenly over the nodes",
		cli.ExactlyOneArg("SERVICE"), rebalance))
	c.Long = `Moves instances from the fullest nodes to nodes that have at least two instances fewer, for example after
a node has joined or returned. The moves respect the service's constraints and its upgradeStrategy.
Services with persistent volumes are never moved.`
	return c
}

func rebalance(c *cobra.Command, nodes *client.Client, args []string) error {
	detach := !cli.Waits(c)
	a, err := getApp(c, nodes, args[0])
	if err != nil {
		return err
	}
	result := struct {
		ID     string         `json:"id"`
		Before map[string]int `json:"before"` // instances by node
		After  map[string]int `json:"after,omitempty"`
	}{Before: instancesByNode(a)}
	warnAboutFiles(c, a)
	path := appPath(a.ID) + "/rebalance" + withPods
	if err := nodes.SendJSON(c.Context(), http.MethodPost, path, nil, &result); err != nil {
		return err
	}
	if !detach {
		before := a
		if a, err = awaitRebalance(c, nodes, a.ID); err != nil {
			return err
		}
		if f := a.LastFailure; f != nil && (before.LastFailure == nil || f.TaskID != before.LastFailure.TaskID) {
			output.Notef(c, "%s: an instance failed on %s during the moves: %s", a.ID, f.Host, f.Message)
		}
		result.After = instancesByNode(a)
	}
	return output.Show(c, result, func(out *output.Printer) {
		switch {
		case detach:
			out.Line("rebalancing %s: see `muster service show %[1]s` for its progress", a.ID)
		case maps.Equal(result.Before, result.After):
			out.Line("%s: nothing moved: no suitable node with at least two instances fewer has room", a.ID)
		default:
			all := maps.Clone(result.Before)
			maps.Copy(all, result.After)
			var rows [][]string
			for _, node := range slices.Sorted(maps.Keys(all)) {
				rows = append(rows, []string{node, strconv.Itoa(result.Before[node]), strconv.Itoa(result.After[node])})
			}
			out.Table([]string{"NODE", "BEFORE", "AFTER"}, rows)
		}
	})
}

func awaitRebalance(c *cobra.Command, nodes *client.Client, id string) (a *marathon.App, err error) {
	if err := cli.AwaitForever(c.Context(), func() (done bool, err error) {
		a, err = getApp(c, nodes, id)
		return err == nil && !a.Rebalancing, err
	}); err != nil {
		return nil, noteContinues(c, err, "rebalancing")
	}
	return a, nil
}

func instancesByNode(a *marathon.App) map[string]int {
	counts := map[string]int{}
	for _, t := range *a.Tasks {
		counts[t.Host]++
	}
	return counts
}

// modeRows describes a service's mode, init steps, canary and autoscaling.
func modeRows(a *marathon.App) (rows [][]string) {
	if g := a.GlobalStatus; g != nil {
		rows = append(rows, []string{"global", g.Message})
	}
	var steps []string
	for _, step := range a.InitSteps {
		steps = append(steps, step.Name)
	}
	if len(steps) > 0 {
		rows = append(rows, []string{"init steps", strings.Join(steps, ", ")})
	}
	if a.CanaryStatus != nil && a.CanaryStatus.Rollout != nil {
		rows = append(rows, []string{"rollout", rolloutAdvice(a)})
	} else if a.CanaryStatus != nil {
		rows = append(rows, []string{"canary", fmt.Sprintf(
			"`muster rollout promote %s` updates all instances; `muster service rollback %[1]s` abandons the update",
			a.ID)})
	}
	if s := a.AutoscaleStatus; s != nil && a.Autoscale != nil {
		rows = append(rows, []string{"autoscale", fmt.Sprintf("%d to %d instances; %s",
			a.Autoscale.Min, a.Autoscale.Max, s.Message)})
		if l := s.Last; l != nil {
			rows = append(rows, []string{"last scaled", fmt.Sprintf("from %d to %d, %s ago: %s",
				l.From, l.To, output.Since(l.Time), l.Reason)})
		}
	}
	if a.Rebalancing {
		rows = append(rows, []string{"rebalance", "in progress"})
	}
	return rows
}
