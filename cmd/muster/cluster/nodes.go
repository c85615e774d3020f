package cluster

import (
	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/apitypes"
)

// nodeHeads names the columns of nodeCells. Scripts rely on their positions.
var nodeHeads = []string{"NAME", "ROLE", "STATE", "API", "AGENT", "ZONE", "VERSION", "PEER"}

func nodeCells(n apitypes.NodeView, states func(apitypes.NodeView) string) []string {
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
	return []string{
		n.Name, n.Role, state, n.API, n.AgentAPI, apitypes.FormatZone(n.Zone), n.Version, output.ShortID(string(n.Peer)),
	}
}

func printNodes(out *output.Printer, view apitypes.NodesView, states func(apitypes.NodeView) string) {
	var rows [][]string
	for _, n := range view.Nodes {
		rows = append(rows, nodeCells(n, states))
	}
	out.SetOptionalColumns("PEER", "VERSION", "AGENT")
	out.Table(nodeHeads, rows)
	printLeaderNote(out, view)
}

func printLeaderNote(out *output.Printer, view apitypes.NodesView) {
	if view.Rejected() {
		out.Line("\nOther members reject this node: run `muster doctor` on it to see why.")
	} else if cli.LeaderName(view) == "" {
		out.Line("\nNo leader is known, so the cluster cannot make changes; tasks keep running. See `muster cluster quorum`.")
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
