package volumeclient

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
	"muster/offers/registry/gate"
)

const (
	trashCheckTimeout = 3 * time.Second
	maxSeparateChecks = 8
)

// PrintUndoNote reports whether deleted volumes can be brought back. A node has a trash if it can list its volumes.
func PrintUndoNote(c *cobra.Command, nodes *client.Client) { printUndoNote(c, nodes, []string{"*"}) }

// findAffectedNodes returns the names of the nodes that have service volumes in scope, or "*" if they are unknown
// or many. Group volumes are deleted only on nodes that can list them.
func findAffectedNodes(
	c *cobra.Command, nodes *client.Client, sets map[string]marathon.VolumeSet, scope func(apitypes.Volume) bool,
) (names []string) {
	var view apitypes.NodesView
	if nodes.GetJSON(c.Context(), "/muster/v1/nodes", &view) == nil {
		if names = nodesWithVolumes(view.Nodes, sets, scope); len(names) <= maxSeparateChecks {
			return names
		}
	}
	return []string{"*"}
}

func nodesWithVolumes(
	nodes []apitypes.NodeView, sets map[string]marathon.VolumeSet, scope func(apitypes.Volume) bool,
) (names []string) {
	hosts := map[string]bool{}
	for _, set := range sets {
		if slices.ContainsFunc(volumesOf(set), func(v Stored) bool { return scope(v.Volume) }) {
			hosts[set.Host] = true
		}
	}
	for _, n := range nodes {
		if hosts[n.Hostname] || n.Hostname == "" { // the earliest releases do not report it
			names = append(names, n.Name)
		}
	}
	return names
}

// printUndoNote queries the named nodes. The name "*" stands for all of them.
func printUndoNote(c *cobra.Command, nodes *client.Client, names []string) {
	ctx, cancel := context.WithTimeout(c.Context(), trashCheckTimeout)
	defer cancel()
	var view apitypes.NodesView
	if nodes.GetJSON(ctx, "/muster/v1/nodes", &view) == nil { // otherwise all are queried
		names = mayLackTrash(view.Nodes, names)
	}
	var all apitypes.NodeResponses[struct{}]
	var err error
	for _, name := range names {
		if failure := nodes.GetJSON(ctx, cli.NodePath(apitypes.VolumesPath, name, nil), &all); name == "*" {
			err = failure
		} else if failure != nil {
			all.Unreachable = append(all.Unreachable, apitypes.UnreachableNode{Node: name})
		}
	}
	all.Unreachable = slices.DeleteFunc(all.Unreachable, func(n apitypes.UnreachableNode) bool {
		return len(mayLackTrash(view.Nodes, []string{n.Node})) == 0
	})
	output.Notef(c, "%s", undoNote(all.Unreachable, err))
}

// mayLackTrash leaves out the names of nodes whose release has a trash, whether they respond or not. The release of a
// dead node is unknown if the responding node has never seen it, which is no reason to suspect an old one.
func mayLackTrash(nodes []apitypes.NodeView, names []string) []string {
	hasTrash := func(n apitypes.NodeView) bool { return n.Format >= int(gate.V4) || !n.Alive && n.Version == "" }
	allHave := len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n apitypes.NodeView) bool { return !hasTrash(n) })
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return allHave || slices.ContainsFunc(nodes, func(n apitypes.NodeView) bool { return n.Name == name && hasTrash(n) })
	})
}

func undoNote(absent []apitypes.UnreachableNode, err error) string {
	const (
		kept = "stay in the trash for a day, unless their disk is needed. See `muster volume undelete --help`."
		lost = "Nodes older than 0.4.0 delete volumes permanently."
	)
	switch {
	case cli.HasStatus(err, http.StatusNotFound):
		return "Warning: this node has no trash. " + lost
	case err != nil:
		return fmt.Sprintf("Warning: failed to check that the nodes have a trash: %s. %s",
			strings.Join(strings.Fields(err.Error()), " "), lost)
	case len(absent) > 0:
		var names []string
		for _, a := range absent {
			names = append(names, a.Node)
		}
		return fmt.Sprintf("Warning: %s did not report a trash. %s On newer nodes, deleted volumes %s",
			strings.Join(names, ", "), lost, kept)
	}
	return "Deleted volumes " + kept
}
