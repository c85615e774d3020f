package network

import (
	"context"
	"maps"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/netmap"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

const trackAgentsPause = time.Second

// trackAgents tells the directory of a secured cluster which node each agent belongs to, until ctx is done.
func (f *Feature) trackAgents(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-f.cfg.Users.WhenSecured():
	}
	for members := f.cfg.Mesh.Directory(); ctx.Err() == nil; backoff.Sleep(ctx, trackAgentsPause) {
		membersChanged := members.Changed()
		f.awaitOtherNodes(ctx, f.setAgentOwners(), membersChanged)
	}
}

// awaitOtherNodes returns when the nodes of the map differ from those of old, or when the members change.
func (f *Feature) awaitOtherNodes(ctx context.Context, old *netmap.Map, membersChanged <-chan struct{}) {
	for {
		m, mapChanged := f.Local.Map()
		if !maps.Equal(m.Nodes, old.Nodes) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-membersChanged:
			return
		case <-mapChanged:
		}
	}
}

// setAgentOwners returns the map that it has used.
func (f *Feature) setAgentOwners() *netmap.Map {
	f.settingOwners.Lock()
	defer f.settingOwners.Unlock()
	m := f.Map()
	owners := make(map[string]identity.PeerID, len(m.Nodes))
	for id, n := range m.Nodes { // a worker has no replicated state
		owners[n.Agent] = identity.PeerID(id)
	}
	f.cfg.Terms.Read(func(s *registry.State) {
		for _, a := range s.Agents() {
			owners[a.GetInfo().GetId().GetValue()] = identity.PeerID(a.GetPeerId())
		}
	})
	f.cfg.Mesh.Directory().SetAgentOwners(owners)
	return m
}

// verifyAgents implements peers.Peers.VerifyAgents. A partial map lacks the owners of most agents.
func (f *Feature) verifyAgents() func(directory.Node) bool {
	f.WholeMap()
	m := f.setAgentOwners()
	return func(d directory.Node) bool { return checksAgent(m, d) }
}

func checksAgent(m *netmap.Map, d directory.Node) bool {
	n := m.Nodes[netmap.NodeID(d.Peer)]
	return m.Scope == nil || n != nil && n.Agent == d.Labels[directory.AgentLabel]
}
