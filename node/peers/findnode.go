package peers

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"muster/node/apitypes"
	"muster/node/apitypes/address"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// IdentifiersOf returns the names and IDs of a node in the directory.
func IdentifiersOf(d directory.Node) NodeIdentifiers {
	return NodeIdentifiers{
		Peer: d.Peer, Name: d.Name, Hostname: d.Labels[HostLabel], Agent: d.Labels[AgentLabel],
		Address: address.String(d), Confined: d.Confined,
	}
}

// Find returns the member that text identifies, using Pick. An empty text means this node.
func (p *Peers) Find(ctx context.Context, text string) (directory.Node, error) {
	self := p.mesh.ID()
	if text == "" || text == string(self) {
		return directory.Node{Peer: self}, nil
	}
	if d, known := p.mesh.Directory().Node(identity.PeerID(text)); known && d.Alive {
		return d, nil
	}
	d, err := p.pick(ctx, text)
	if err != nil {
		return d, fmt.Errorf("node: %w", err)
	}
	return d, nil
}

// pick searches the directory first, and then all members.
func (p *Peers) pick(ctx context.Context, text string) (directory.Node, error) {
	p.mesh.AwaitDirectory(ctx)
	identify := IdentifiersOf
	if p.VerifyAgents != nil && p.SelfConfined() { // other nodes of a secured cluster always check all claims
		checked := p.VerifyAgents()
		identify = func(d directory.Node) NodeIdentifiers {
			ids := IdentifiersOf(d)
			if d.Confined && !checked(d) {
				ids.Agent = ""
			}
			return ids
		}
	}
	if d, err := apitypes.ResolveNode(p.mesh.Directory().Nodes(), identify, text); err == nil {
		return d, nil
	}
	return apitypes.ResolveNode(p.everyMember(ctx), identify, text)
}

// AgentID returns the agent ID of the node that text identifies. If text looks like an agent ID but matches no node, it
// is returned unchanged: the node may have been dropped from the directory, or run a version that does not publish its
// agent ID.
func (p *Peers) AgentID(ctx context.Context, text string) (string, error) {
	d, err := p.pick(ctx, text)
	if e := (*NameError)(nil); errors.As(err, &e) && !e.Several && strings.Contains(text, "-S") {
		return text, nil
	}
	if err == nil && d.Labels[AgentLabel] == "" {
		err = fmt.Errorf("node %s has no agent", d.Name)
	}
	return d.Labels[AgentLabel], err
}
