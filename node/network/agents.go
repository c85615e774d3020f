package network

import (
	"context"
	"time"

	"muster/offers/registry"
	"muster/p2p/identity"
)

const trackAgentsPause = time.Second

// trackAgents tells the directory of a secured cluster which node each agent belongs to, until ctx is done.
func (f *Feature) trackAgents(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-f.cfg.Users.WhenSecured():
	}
	for members := f.cfg.Mesh.Directory(); ctx.Err() == nil; sleep(ctx, trackAgentsPause) {
		membersChanged := members.Changed()
		m, mapChanged := f.Local.Map()
		owners := make(map[string]identity.PeerID, len(m.Nodes))
		for id, n := range m.Nodes { // a worker has no replicated state
			owners[n.Agent] = identity.PeerID(id)
		}
		f.cfg.Terms.Read(func(s *registry.State) {
			for _, a := range s.Agents() {
				owners[a.GetInfo().GetId().GetValue()] = identity.PeerID(a.GetPeerId())
			}
		})
		members.SetAgentOwners(owners)
		select {
		case <-ctx.Done():
		case <-membersChanged:
		case <-mapChanged:
		}
	}
}
