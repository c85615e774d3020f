package resolve

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node/apitypes"
	"muster/node/client"
)

// AgentClient returns a client for the API of the agent with the given ID. Requests are proxied through the connected
// node.
func AgentClient(c *cobra.Command, nodes *client.Client, id string) (agent *client.Client, err error) {
	err = cli.Retry(c.Context(), gossipTimeout, func() (again bool, err error) {
		view, err := Nodes(c.Context(), nodes)
		if err != nil {
			return false, err
		}
		if agent, err = findProxy(c, nodes, view, id); agent != nil {
			return false, err
		}
		return true, fmt.Errorf("cannot reach agent %s: no known node runs it", id)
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
			agent, err = findProxy(a.cmd, a.nodes, view, id)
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

// findProxy returns a client that reaches an agent through the connected node, or nil if no node in view runs it.
func findProxy(c *cobra.Command, nodes *client.Client, view apitypes.NodesView, id string) (*client.Client, error) {
	at := slices.IndexFunc(view.Nodes, func(n apitypes.NodeView) bool { return n.AgentID == id })
	if at < 0 {
		return nil, nil
	}
	through := nodes.AgentOf(string(view.Nodes[at].Peer))
	return through, CheckResponsive(c.Context(), through)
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
