package upgrade

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/fleet/release"
	"muster/node/problems"
)

// shownNames limits the nodes or other objects in one line of a preview.
const shownNames = 20

type finishOptions struct{ request release.FinishRequest }

func finishCommand() *cobra.Command {
	var o finishOptions
	c := cli.Command("finish", "Enable the features of the new release, and rule out a rollback", cobra.NoArgs, o.finish)
	c.Long = `Until you finish an upgrade, the cluster stores nothing that the previous release cannot read, and features
that would are rejected. Finishing cannot be undone. At a terminal, the command lists its effects and asks first.

A cluster keeps the defaults of the release that created it, unless you pass --adopt-defaults, now or later.`
	c.Example = `  muster upgrade finish
  muster upgrade finish --adopt-defaults --dry-run`
	c.Flags().BoolVar(&o.request.AdoptDefaults, "adopt-defaults", false, "also adopt the defaults that a new cluster has")
	cli.AddDryRunFlag(c)
	cli.AddYesFlag(c)
	return c
}

func (o *finishOptions) finish(c *cobra.Command, nodes *client.Client, _ []string) error {
	var plan release.FinishPlan
	err := nodes.SendJSON(c.Context(), http.MethodPost, release.FinishPath+"?dryRun=true", o.request, &plan)
	// An earlier release rejects the dry run of an unknown route as a bad request.
	if cli.HasStatus(err, http.StatusNotFound, http.StatusBadRequest) {
		return errors.New("the leader or the contacted node runs a release before 0.6.0: upgrade it first")
	} else if err != nil {
		return err
	}
	preview := o.describe(plan)
	if cli.IsDryRun(c) || !plan.Changes {
		return output.Show(c, plan, func(out *output.Printer) {
			for _, line := range preview {
				out.Line("%s", line)
			}
		})
	}
	for _, line := range preview {
		output.Notef(c, "%s", line)
	}
	if err := cli.Confirm(c, "This cannot be undone. Continue?"); err != nil {
		return err
	}
	if err := nodes.SendJSON(c.Context(), http.MethodPost, release.FinishPath, o.request, &plan); err != nil {
		return err
	}
	return output.Show(c, plan, func(out *output.Printer) {
		if out.Line("finished the upgrade to %s", plan.Release); o.request.AdoptDefaults {
			out.Line("the cluster has the defaults of %s", plan.Release)
		}
		if plan.RestartsNodes {
			out.Line("follow the restarts with `muster rollout status settings --wait`")
		}
	})
}

// describe returns the lines of the preview.
func (o *finishOptions) describe(plan release.FinishPlan) (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	if !plan.Changes {
		add("The upgrade to %s is already finished.", plan.Release)
	} else {
		add("Once the upgrade to %s is finished:", plan.Release)
		add("  - It cannot be rolled back.")
	}
	if plan.RaisesFormat {
		add("  - Voters and standbys need %s or later, because earlier releases cannot read the data.", plan.Release)
	}
	if plan.Changes && len(plan.OlderNodes) > 0 {
		add("  - These nodes run an earlier release. They keep working, but cannot vote: %s",
			problems.JoinNames(plan.OlderNodes, shownNames))
	}
	for _, feature := range plan.Features {
		add("  - Available: %s.", feature)
	}
	switch {
	case len(plan.Defaults) == 0:
		add("The cluster has the current defaults.")
		return lines
	case !o.request.AdoptDefaults:
		add("The cluster keeps the defaults of %s. To see the current ones, add --adopt-defaults --dry-run.", plan.DefaultsOf)
		return lines
	}
	add("The defaults change from those of %s:", plan.DefaultsOf)
	for _, d := range plan.Defaults {
		add("  - %s.", d.Summary)
		for _, key := range slices.Sorted(maps.Keys(d.Settings)) {
			add("      %s=%s, unless a node has its own value", key, d.Settings[key])
		}
		if len(d.Affected) > 0 {
			add("      affects %s", problems.JoinNames(d.Affected, shownNames))
		}
	}
	if plan.RestartsNodes {
		add("The daemons restart in waves to apply the settings. Tasks keep running.")
	}
	return lines
}
