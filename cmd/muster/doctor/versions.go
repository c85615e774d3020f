package doctor

import (
	"github.com/spf13/cobra"

	"muster/cmd/muster/cluster"
	"muster/cmd/muster/output"
	"muster/node/client"
)

// examineVersions reports the nodes that cannot vote because their release lacks a feature that the cluster uses.
func examineVersions(c *cobra.Command, nodes *client.Client) []finding {
	q, err := cluster.LeaderQuorum(c, nodes)
	if err != nil || len(q.Outdated) == 0 {
		return nil // examineQuorum reports the error
	}
	return []finding{{
		Check: "versions", Verdict: trouble,
		What: "the cluster has used features that these nodes lack, so they cannot vote or lead: " +
			output.Abridge(q.Outdated, ", "),
		Do: "upgrade them, or start them with `--role worker`",
	}}
}
