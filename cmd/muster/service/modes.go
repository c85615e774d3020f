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
	"muster/cmd/muster/serviceclient"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

func promoteCommand() *cobra.Command {
	var force bool
	run := func(c *cobra.Command, nodes *client.Client, args []string) error {
		query := url.Values{"force": {strconv.FormatBool(force)}}
		return change(c, nodes, http.MethodPost, serviceclient.AppPath(args[0])+"/promote", nil, query)
	}
	c := withWaitFlag(cli.ServiceCommand("promote SERVICE",
		"Roll a canary update out to all instances, or start the next wave", cli.ExactlyOneArg("SERVICE"), run))
	c.Flags().BoolVar(&force, "force", false, "promote the update even if its canaries are not ready")
	c.Long = `Promotes an update whose canaries are ready, and waits until all instances run the new version.

An update starts with canaries if the service sets upgradeStrategy.canary. To abandon the update instead,
run "muster service rollback SERVICE".

With upgradeStrategy.rollout, the command starts the next wave. --force skips the nodes that are not ready.`
	c.Example = `  muster service promote web`
	return c
}

func rebalanceCommand() *cobra.Command {
	c := withWaitFlag(cli.ServiceCommand("rebalance SERVICE", "Spread a service's instances evenly over the nodes",
		cli.ExactlyOneArg("SERVICE"), rebalance))
	c.Long = `Moves instances from the fullest nodes to nodes that have at least two instances fewer, for example after
a node has joined or returned. The moves respect the service's constraints and its upgradeStrategy.
Services with persistent volumes are never moved.`
	c.Example = `  muster service rebalance web`
	return c
}

func rebalance(c *cobra.Command, nodes *client.Client, args []string) error {
	detach := !cli.Waits(c)
	a, err := serviceclient.GetApp(c, nodes, args[0])
	if err != nil {
		return err
	}
	result := struct {
		ID     string         `json:"id"`
		Before map[string]int `json:"before"` // instances by node
		After  map[string]int `json:"after,omitempty"`
	}{Before: instancesByNode(a)}
	serviceclient.WarnAboutFiles(c, a)
	path := serviceclient.AppPath(a.ID) + "/rebalance" + serviceclient.WithPods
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
		a, err = serviceclient.GetApp(c, nodes, id)
		return err == nil && !a.Rebalancing, err
	}); err != nil {
		return nil, serviceclient.NoteContinues(c, err, "rebalancing")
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

// modeRows describes a service's mode, init steps, rejected update, canary and autoscaling.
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
	verdict := a.Assessment.Verdict
	if verdict.Rejected() { // its instances show no failure
		rows = append(rows, []string{"rejected", verdict.Cause + "; " + verdict.Remedy})
	}
	if a.CanaryStatus != nil && a.CanaryStatus.Rollout != nil {
		rows = append(rows, []string{"rollout", serviceclient.RolloutAdvice(a)})
	} else if a.CanaryStatus != nil && !verdict.Rejected() {
		rows = append(rows, []string{"canary", fmt.Sprintf(
			"`muster service promote %s` updates all instances; `muster service rollback %[1]s` abandons the update",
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
