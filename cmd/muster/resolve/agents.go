package resolve

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"muster/cmd/muster/cli"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/p2p/identity"
)

// Target is an agent that a command refers to, with the details of its node if they are known.
type Target struct {
	ID, Hostname, Node string
	Peer               identity.PeerID
	Address            string // an IP address of the agent's machine
	agentIP            string // IP address that the agent's AgentClient advertises
	confined           bool
}

// AgentID returns the agent's ID as a protobuf message.
func (t Target) AgentID() *mesos.AgentID { return &mesos.AgentID{Value: new(t.ID)} }

// Identifiers returns the names and IDs by which the agent's node can be selected.
func (t Target) Identifiers() apitypes.NodeIdentifiers {
	return apitypes.NodeIdentifiers{
		Peer: t.Peer, Name: t.Node, Hostname: t.Hostname, Agent: t.ID, Address: t.Address, Confined: t.confined,
	}
}

// Machine describes the agent's machine for messages. It returns "" if the machine is unknown.
func (t Target) Machine() string {
	text := ""
	for _, part := range []struct{ what, is string }{{"node", t.Node}, {"on host", t.Hostname}, {"at", t.Address}} {
		if part.is != "" {
			text += " " + part.what + " " + part.is
		}
	}
	return strings.TrimPrefix(text, " ")
}

func targetOf(c apitypes.NodeIdentifiers) Target {
	return Target{ID: c.Agent, Hostname: c.Hostname, Node: c.Name, Peer: c.Peer, Address: c.Address, confined: c.Confined}
}

const (
	// ReconnectTimeout is how long to wait for a node to re-register with a new leader.
	ReconnectTimeout = 10 * time.Second
	// gossipTimeout is how long to wait for other nodes to learn a node's agent ID.
	gossipTimeout = 5 * time.Second
)

// Agent returns the agent that text selects, using the rules of apitypes.ResolveNode. An unknown full agent ID is
// accepted unchanged, because the agent's node may no longer be known.
func Agent(ctx context.Context, nodes *client.Client, text string) (t Target, err error) {
	err = cli.Retry(ctx, gossipTimeout, func() (bool, error) {
		list, bare, err := agents(ctx, nodes)
		if err != nil {
			return false, err
		}
		t, err = apitypes.ResolveNode(list, Target.Identifiers, text)
		var none *apitypes.NameError
		if !errors.As(err, &none) || none.Several {
			return false, err
		}
		n, other := apitypes.ResolveNode(bare, apitypes.NodeView.Identifiers, text)
		switch {
		case other != nil:
			t, err = findAbsentAgent(ctx, nodes, text, err)
			return false, err
		case n.Hostname == "" && !n.Alive:
			return false, fmt.Errorf("node %s is unresponsive and has no agent: if it is lost, run `muster node rm %s`",
				n.Name, n.Peer)
		}
		return n.Role != "gateway", fmt.Errorf("node %s has no agent: it does not run tasks, or has not registered yet",
			n.Identifiers())
	})
	return t, err
}

// findAbsentAgent looks up an agent in the replicated state, which still lists agents whose nodes have been
// unresponsive for a long time. If it finds no agent, it returns the error in its unknown argument.
func findAbsentAgent(ctx context.Context, nodes *client.Client, text string, unknown error) (Target, error) {
	var members []apitypes.MemberInfo
	if nodes.GetJSON(ctx, "/muster/v1/members", &members) == nil { // the caller may not be authorized to list members
		if m, err := apitypes.ResolveNode(members, apitypes.MemberInfo.Identifiers, text); err == nil && m.AgentID != "" {
			return targetOf(m.Identifiers()), nil
		}
	}
	if at := strings.LastIndex(text, "-S"); at > 0 && at+2 < len(text) {
		return Target{ID: text}, nil
	}
	return Target{}, unknown
}

// Agents returns the agents that a command can select. These are the registered agents, the agents that are waiting to
// re-register, and the agents of all other known nodes.
func Agents(ctx context.Context, nodes *client.Client) ([]Target, error) {
	list, _, err := agents(ctx, nodes)
	return list, err
}

// agents is like Agents, and also returns the nodes that have no known agent.
func agents(ctx context.Context, nodes *client.Client) (out []Target, bare []apitypes.NodeView, err error) {
	r, err := nodes.Get(ctx, master.Call_GET_AGENTS)
	if err != nil {
		return nil, nil, err
	}
	view, err := Nodes(ctx, nodes)
	if err != nil {
		return nil, nil, err
	}
	of := map[string]Target{}
	for _, n := range view.Nodes {
		if n.AgentID == "" {
			bare = append(bare, n)
			continue
		}
		t := targetOf(n.Identifiers())
		t.agentIP, _, _ = net.SplitHostPort(n.AgentAPI) // empty if the node has no agent AgentClient
		of[n.AgentID] = t
	}
	add := func(a *mesos.AgentInfo) {
		t := of[a.GetId().GetValue()]
		t.ID, t.Hostname = a.GetId().GetValue(), a.GetHostname()
		out = append(out, t)
		delete(of, t.ID)
	}
	for _, a := range r.GetGetAgents().GetAgents() {
		add(a.GetAgentInfo())
	}
	for _, a := range r.GetGetAgents().GetRecoveredAgents() {
		add(a)
	}
	for _, n := range view.Nodes { // iterate over the slice for a stable order
		if t, ok := of[n.AgentID]; ok {
			out = append(out, t)
		}
	}
	return out, bare, nil
}

// Nodes returns the members of the cluster.
func Nodes(ctx context.Context, nodes *client.Client) (view apitypes.NodesView, err error) {
	err = nodes.GetJSON(ctx, "/muster/v1/nodes", &view)
	return view, err
}

// Self returns the node that has sent a view, or the zero value if it does not list itself.
func Self(view apitypes.NodesView) apitypes.NodeView {
	if at := slices.IndexFunc(view.Nodes, func(n apitypes.NodeView) bool { return n.Self }); at >= 0 {
		return view.Nodes[at]
	}
	return apitypes.NodeView{}
}
