package cluster

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"muster/cmd/muster/ask"
	"muster/cmd/muster/output"
	"muster/cmd/muster/resolve"
	"muster/node/client"
	"muster/node/peers"
	"muster/offers/mesos/master"
)

func agentsCommand() *cobra.Command {
	return ask.Query("agents", "List the agents and what they offer", func(c *cobra.Command, nodes *client.Client) error {
		r, err := nodes.Get(c.Context(), master.Call_GET_AGENTS)
		if err != nil {
			return err
		}
		away, err := unreachableAgents(c, nodes)
		if err != nil {
			return err
		}
		return output.ShowMessage(c, r.GetGetAgents(), func(out *output.Printer) {
			var rows [][]string
			for _, a := range r.GetGetAgents().GetAgents() {
				state := cmp.Or(resolve.AgentState(a), "active")
				used, total := output.Scalars(a.GetAllocatedResources()), output.Scalars(a.GetTotalResources())
				rows = append(rows, []string{
					a.GetAgentInfo().GetId().GetValue(), a.GetAgentInfo().GetHostname(), state,
					share(used["cpus"], total["cpus"]), share(used["mem"], total["mem"]), share(used["disk"], total["disk"]),
					output.Brief(a.GetOfferedResources()), ask.AgentAddress(a.GetPid()),
				})
			}
			for _, a := range r.GetGetAgents().GetRecoveredAgents() {
				rows = append(rows, []string{a.GetId().GetValue(), a.GetHostname(), "awaited"})
			}
			rows = append(rows, away...)
			out.Spare("API", "OFFERED")
			out.Table([]string{"AGENT", "HOST", "STATE", "CPUS", "MEM MB", "DISK MB", "OFFERED", "API"}, rows)
			for _, a := range r.GetGetAgents().GetAgents() {
				for _, why := range a.GetWithheld() {
					out.Line("\n%s has less than it could: %s", a.GetAgentInfo().GetHostname(), why)
				}
			}
		})
	})
}

// unreachableAgents are rows for those that GET_AGENTS leaves out.
func unreachableAgents(c *cobra.Command, nodes *client.Client) (rows [][]string, err error) {
	view, err := resolve.Nodes(c.Context(), nodes)
	if err != nil || !slices.ContainsFunc(view.Nodes, func(n peers.NodeView) bool { return !n.Alive }) {
		return nil, err
	}
	state, err := resolve.AgentStates(c, nodes, view)
	if err != nil {
		return nil, err
	}
	for _, n := range view.Nodes {
		if !n.Alive && n.AgentID != "" && state(n) == resolve.Away {
			rows = append(rows, []string{n.AgentID, n.Hostname, resolve.Away})
		}
	}
	return rows, nil
}

func share(used, total float64) string {
	return fmt.Sprintf("%g / %g", output.Round(used), output.Round(total))
}
