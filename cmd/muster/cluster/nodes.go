package cluster

import (
	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/apitypes"
	"muster/node/client"
)

func nodesCommand() *cobra.Command {
	return cli.QueryCommand("nodes", "Show the state, quorum role, addresses and version of each node", func(c *cobra.Command, nodes *client.Client) error {
		var view apitypes.NodesView
		if err := nodes.GetJSON(c.Context(), "/muster/v1/nodes", &view); err != nil {
			return err
		}
		states, err := resolve.AgentStates(c, nodes, view)
		if err != nil {
			return err
		}
		return output.Show(c, view, func(out *output.Printer) { printNodes(out, view, states) })
	})
}

func printNodes(out *output.Printer, view apitypes.NodesView, states func(apitypes.NodeView) string) {
	var rows [][]string
	for _, n := range view.Nodes {
		state := "up " + output.Since(n.Started)
		if n.Refuses != "" {
			state = "rejects this node"
		} else if !n.Alive {
			state = unresponsiveState(n)
		}
		if n.Suspended != "" {
			state += ", suspended"
		}
		if n.Fault != "" {
			state += ", out of the quorum: " + n.Fault
		}
		if s := states(n); s != "" && n.Role != "gateway" {
			state += ", " + s
		}
		rows = append(rows, []string{
			n.Name, n.Role, state, n.API, n.AgentAPI, apitypes.FormatZone(n.Zone), n.Version, output.ShortID(string(n.Peer)),
		})
	}
	out.SetOptionalColumns("PEER", "VERSION", "AGENT")
	out.Table([]string{"NAME", "ROLE", "STATE", "API", "AGENT", "ZONE", "VERSION", "PEER"}, rows)
	if view.Rejected() {
		out.Line("\nOther members reject this node: run `muster doctor` on it to see why.")
	} else if cli.LeaderName(view) == "" {
		out.Line("\nNo leader is known, so the cluster cannot make changes; tasks keep running. See `muster quorum`.")
	}
}

// unresponsiveState returns the text of the STATE column for an unresponsive node. The text omits how long the node has
// been unresponsive if the queried node has not heard from it since starting.
func unresponsiveState(n apitypes.NodeView) string {
	if n.LastSeen.IsZero() {
		return "unresponsive"
	}
	return "unresponsive for " + output.Since(n.LastSeen)
}
