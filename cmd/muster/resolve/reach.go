package resolve

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/offers/mesos/agent"
	"muster/offers/mesos/master"
)

// AgentClient returns a client for the AgentClient of the agent with the given ID. Requests are proxied through the
// connected node. If an older version does not support proxying, the client connects to the agent's address directly.
func AgentClient(c *cobra.Command, nodes *client.Client, id string) (agent *client.Client, err error) {
	err = cli.Retry(c.Context(), gossipTimeout, func() (again bool, err error) {
		if agent, err = tryAgentAPI(c, nodes, id); err != nil || agent != nil {
			return false, err
		}
		return true, fmt.Errorf("cannot reach agent %s: it is not registered, and no known node runs it", id)
	})
	return agent, err
}

// AgentClients is AgentClient for many tasks. It lists the nodes once, connects to each agent once, and caches a
// failure for a few seconds. It is safe for concurrent use.
type AgentClients struct {
	cmd    *cobra.Command
	nodes  *client.Client
	view   func() (apitypes.NodesView, error)
	agents sync.Map // func() (*client.Client, error) by agent ID
}

// NewAgentClients returns an AgentClients that has no connections.
func NewAgentClients(c *cobra.Command, nodes *client.Client) *AgentClients {
	view := sync.OnceValues(func() (apitypes.NodesView, error) { return Nodes(c.Context(), nodes) })
	return &AgentClients{cmd: c, nodes: nodes, view: view}
}

// Get returns a client for the agent with an ID.
func (a *AgentClients) Get(id string) (*client.Client, error) {
	connect, _ := a.agents.LoadOrStore(id, sync.OnceValues(func() (agent *client.Client, err error) {
		if view, failed := a.view(); failed == nil { // otherwise AgentClient lists the nodes again
			agent, err = tryProxy(a.cmd, a.nodes, view, id)
		}
		if agent == nil {
			agent, err = AgentClient(a.cmd, a.nodes, id)
		}
		if err != nil {
			time.AfterFunc(gossipTimeout, func() { a.agents.Delete(id) })
		}
		return agent, err
	}))
	return connect.(func() (*client.Client, error))()
}

// tryProxy returns a client that reaches an agent through the connected node, or nil.
func tryProxy(c *cobra.Command, nodes *client.Client, view apitypes.NodesView, id string) (*client.Client, error) {
	for _, n := range view.Nodes {
		if n.AgentID != id {
			continue
		}
		through := nodes.AgentOf(string(n.Peer))
		if err := CheckResponsive(c.Context(), through); err == nil || !proxyUnsupported(err) {
			return through, err
		}
	}
	return nil, nil
}

// tryAgentAPI makes one attempt to get a client for an agent's AgentClient. It returns nil if the agent's ID is not
// known yet.
func tryAgentAPI(c *cobra.Command, nodes *client.Client, id string) (*client.Client, error) {
	view, err := Nodes(c.Context(), nodes)
	if err != nil {
		return nil, err
	}
	if agent, err := tryProxy(c, nodes, view, id); agent != nil {
		return agent, err
	}
	// A confined node could pretend to be of an older version, to receive the credentials.
	if slices.ContainsFunc(view.Nodes, func(n apitypes.NodeView) bool { return n.Confined }) {
		return nil, nil
	}
	r, err := nodes.Get(c.Context(), master.Call_GET_AGENTS)
	if err != nil {
		return nil, err
	}
	for _, a := range r.GetGetAgents().GetAgents() {
		if a.GetAgentInfo().GetId().GetValue() != id {
			continue
		}
		itself, err := nodes.At(cli.AgentAddress(a.GetPid()))
		if err != nil {
			return nil, err
		}
		// Verify the agent ID, because an address such as 127.0.0.1 may lead to a different agent from this machine.
		if r, err := itself.Agent(c.Context(), &agent.Call{Type: agent.Call_GET_AGENT.Enum()}); err == nil && r.GetGetAgent().GetAgentInfo().GetId().GetValue() == id {
			return itself, nil
		}
	}
	return nil, nil
}

// CheckResponsive returns an error if the agent does not respond to a health check.
func CheckResponsive(ctx context.Context, agent *client.Client) error {
	ctx, cancel := context.WithTimeoutCause(ctx, gossipTimeout, errors.New("timed out waiting for the agent to respond"))
	defer cancel()
	body, err := agent.Download(ctx, "/health")
	if err != nil {
		return err
	}
	return body.Close()
}

// proxyUnsupported reports whether err means that agent calls cannot be proxied, because one of the two nodes involved
// runs an older version.
func proxyUnsupported(err error) bool {
	return cli.HasStatus(err, http.StatusNotFound, http.StatusNotImplemented)
}

// ExplainMissingRoute replaces the error of a node that does not have the requested route of the agent API.
func ExplainMissingRoute(err error, node string) error {
	if proxyUnsupported(err) {
		return fmt.Errorf("%s runs an earlier release that lacks this feature: upgrade it", node)
	}
	return err
}
