package resolve

import (
	"net"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/api/nodetable"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

const (
	// Unreachable is the state of a node whose agent is not registered.
	Unreachable = "unreachable"
	// Awaited is the state of a known agent that has not yet re-registered with the current leader.
	Awaited = "awaited"
	// AwaitedLabel is how tables show the state Awaited.
	AwaitedLabel = "not re-registered"
)

// AgentState returns a one-word state of an agent, or "" if it is active and nothing is wrong.
func AgentState(a *master.Response_GetAgents_Agent) string {
	if state := nodetable.OutOfService(a.GetDrainInfo(), a.GetDeactivated()); state != "" {
		return state
	}
	if !a.GetActive() {
		return "inactive"
	}
	used, total := output.SumScalars(a.GetAllocatedResources()), output.SumScalars(a.GetTotalResources())
	for _, name := range []string{"cpus", "mem", "disk", "gpus"} {
		if used[name] > total[name] {
			return "overcommitted"
		}
	}
	return ""
}

// AgentList holds what the leader knows about the agents.
type AgentList struct {
	ByID    map[string]*master.Response_GetAgents_Agent // the registered ones; nil without a leader
	StateOf func(apitypes.NodeView) string
}

// AgentStates returns the agents. Without a leader, all states are "" instead of an error, so that the nodes
// can still be listed.
func AgentStates(c *cobra.Command, nodes *client.Client, view apitypes.NodesView) (AgentList, error) {
	unknown := AgentList{StateOf: func(apitypes.NodeView) string { return "" }}
	if cli.LeaderName(view) == "" {
		return unknown, nil
	}
	r, err := nodes.Get(c.Context(), master.Call_GET_AGENTS)
	if cli.HasStatus(err, http.StatusServiceUnavailable) {
		return unknown, nil
	}
	if err != nil {
		return unknown, err
	}
	m, err := nodes.Get(c.Context(), master.Call_GET_MAINTENANCE_STATUS)
	if err != nil && !cli.HasStatus(err, http.StatusForbidden) { // as for users that are limited to a group
		return unknown, err
	}
	states, byID := map[string]string{}, map[string]*master.Response_GetAgents_Agent{}
	for _, a := range r.GetGetAgents().GetRecoveredAgents() {
		states[a.GetId().GetValue()] = AwaitedLabel
	}
	for _, a := range r.GetGetAgents().GetAgents() {
		id := a.GetAgentInfo().GetId().GetValue()
		states[id], byID[id] = AgentState(a), a
	}
	down := m.GetGetMaintenanceStatus().GetStatus().GetDownMachines()
	return AgentList{byID, func(n apitypes.NodeView) string {
		s, known := states[n.AgentID]
		switch {
		case known:
			return s
		case n.NoTasks:
			return ""
		case isDown(down, n):
			return "down"
		case n.AgentID == "" && n.Hostname == "": // the connected node runs a version that does not report agents
			return ""
		}
		return Unreachable
	}}, nil
}

// isDown reports whether a node's machine is down for maintenance. Machines are matched by the agent's host name and
// IP.
func isDown(down []*mesos.MachineID, n apitypes.NodeView) bool {
	ip, _, err := net.SplitHostPort(n.AgentAPI)
	if err != nil {
		return false // the node has no agent
	}
	for _, id := range down {
		if (id.GetHostname() == "" || strings.EqualFold(id.GetHostname(), n.Hostname)) && (id.GetIp() == "" || id.GetIp() == ip) {
			return true
		}
	}
	return false
}
