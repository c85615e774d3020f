package preview

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
	"muster/node/fleet/profile"
	"muster/node/fleet/reachapi"
	"muster/node/frameworks/reach"
	"muster/node/frameworks/services/marathon"
)

// Fetch returns the effects that a proposal would have. They are nil only if they are unknown.
func Fetch(c *cobra.Command, nodes *client.Client, p reachapi.Proposal) ([]reach.Effect, error) {
	var report reachapi.Report
	err := nodes.SendJSON(c.Context(), http.MethodPost, reachapi.Path, p, &report)
	return report.Reach, err
}

// WarnUnknown reports an error from Fetch that does not stop the command.
func WarnUnknown(c *cobra.Command, err error) {
	output.Notef(c, "muster: warning: failed to list the affected nodes: %v", err)
}

// Print prints effects, grouped by their nodes. It abbreviates long lists of nodes.
func Print(out *output.Printer, effects []reach.Effect) {
	if effects != nil && len(effects) == 0 {
		out.Line("No node gains or loses a label, setting or global service.")
	}
	var groups [][]string
	lines := map[string][]string{}
	add := func(sign string, item reach.Item, names []string) {
		key := strings.Join(names, "\n")
		if len(names) > 0 && lines[key] == nil {
			groups = append(groups, names)
		}
		lines[key] = append(lines[key], sign+" "+item.String())
	}
	for _, e := range effects {
		add("-", e.Item, e.Lost)
		add("~", e.Item, e.Changed)
		add("+", e.Item, e.Gained)
	}
	for _, names := range groups {
		out.Line("On %s:", describeNodes(names))
		for _, line := range lines[strings.Join(names, "\n")] {
			out.Line("    %s", line)
		}
	}
}

// Note is like Print for a command that makes the change, and prints its result to standard output.
func Note(c *cobra.Command, effects []reach.Effect) {
	Print(&output.Printer{W: c.ErrOrStderr()}, effects)
}

func describeNodes(names []string) string {
	return output.Count(len(names), "node") + " (" + output.JoinTruncated(names, ", ") + ")"
}

// ConfirmSelector warns if a new selector takes a profile away from nodes, and asks a user at a terminal to confirm.
func ConfirmSelector(c *cobra.Command, old, next profile.Profile, effects []reach.Effect) error {
	at := slices.IndexFunc(effects, func(e reach.Effect) bool {
		return e.Kind == reach.Profile && e.Name == old.Name && len(e.Lost) > 0
	})
	if old.Selector.String() == next.Selector.String() || effects != nil && at < 0 {
		return nil
	}
	affected := "nodes that no longer match"
	if at >= 0 {
		affected = describeNodes(effects[at].Lost)
	}
	output.Notef(c, "muster: warning: profile %s will select %s instead of %s, so %s will lose its settings. "+
		"To try a change on some nodes, create a separate profile.",
		old.Name, next.Selector.String(), old.Selector.String(), affected)
	return cli.Confirm(c, "Change the selector?")
}

// ConfirmStops names the instances of global services that a change stops, and asks a user at a terminal to confirm.
func ConfirmStops(c *cobra.Command, effects []reach.Effect) error {
	stops := false
	for _, e := range effects {
		if e.Kind == reach.Service && len(e.Lost) > 0 {
			output.Notef(c, "muster: warning: this change stops %s on %s", e.Name, describeNodes(e.Lost))
			stops = true
		}
	}
	if !stops {
		return nil
	}
	return cli.Confirm(c, "Stop these instances?")
}

// ConfirmChanges is ConfirmStops for the response to a dry run of definitions.
func ConfirmChanges(c *cobra.Command, changes []marathon.DefinitionChange) error {
	var effects []reach.Effect
	for _, change := range changes {
		effects = append(effects, change.Reach...)
	}
	return ConfirmStops(c, effects)
}

// CheckObstacles returns an error for the services and jobs whose deployment would fail for lack of a node.
func CheckObstacles(c *cobra.Command, changes []marathon.DefinitionChange) error {
	var failures []error
	for _, change := range changes {
		if change.Obstacle.Final() {
			failures = append(failures, fmt.Errorf("%s: the deployment would fail: %v", change.ID, change.Obstacle))
		} else if change.Obstacle != nil {
			output.Notef(c, "warning: %s cannot start yet: %v", change.ID, change.Obstacle)
		}
	}
	return errors.Join(failures...)
}
