package doctor

import (
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node"
	"muster/node/client"
	"muster/node/peers"
)

// examineVolumes reports the persistent volumes and disks that cannot be used, on all nodes that respond.
func examineVolumes(c *cobra.Command, nodes *client.Client) []finding {
	var all peers.Everyone[node.DisksView]
	if err := nodes.GetJSON(c.Context(), cli.NodePath("/muster/v1/disks", "*", nil), &all); err != nil {
		return []finding{{Check: "volumes", Verdict: warning, What: "not checked: " + err.Error()}}
	}
	var found []finding
	for _, n := range all.Nodes {
		for _, p := range n.Problems {
			what := n.Node + ": " + p.What
			found = append(found, finding{Check: "volumes", Verdict: trouble, What: what, Do: p.Advice})
		}
	}
	return found
}
