package node

import (
	"context"
	"net/netip"

	"muster/node/names"
	"muster/node/peers"
	"muster/p2p/identity"
)

// records are the names of what runs now.
func (n *Node) records(ctx context.Context) (*names.Records, error) {
	v, err := n.views.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	leader := n.peers.Leadership().Leader
	var all []names.Machine
	for _, d := range n.mesh.Directory().Nodes() {
		c := peers.CalledAs(d)
		m := names.Machine{Agent: c.Agent, Leads: d.Peer == leader}
		if ip, err := netip.ParseAddr(c.Address); err == nil {
			m.Address = ip
		}
		if ap, err := netip.ParseAddrPort(d.API); err == nil {
			m.API = ap.Port()
		}
		if d.Alive || d.Peer == identity.PeerID(n.mesh.ID()) {
			all = append(all, m)
		}
	}
	return names.Of(v, all), nil
}
