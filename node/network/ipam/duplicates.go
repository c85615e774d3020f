package ipam

import (
	"net/netip"

	"muster/node/netmap"
)

// SetOffline records which nodes are offline. Such a node may have lost its machine address to another node.
func (s *State) SetOffline(offline map[netmap.NodeID]bool) { s.offline = offline }

// separateDuplicates gives a node its own site if another node at its site has the same machine address, as VMs have
// that are each behind their own NAT. Other nodes then reach it through the tunnel.
//
// A confined node's address never affects a trusted node, and affects no node at all until a leader has verified it.
func separateDuplicates(nodes map[netmap.NodeID]*netmap.Node, mayMove func(netmap.NodeID) bool) {
	type place struct {
		site    string
		machine netip.Addr
	}
	trusted, verified := map[place]int{}, map[place]int{}
	for _, n := range nodes {
		if at := (place{n.Site, n.Machine}); n.Machine.IsGlobalUnicast() && !n.Unverified {
			if verified[at]++; !n.Confined {
				trusted[at]++
			}
		}
	}
	for id, n := range nodes {
		at := place{n.Site, n.Machine}
		if mayMove(id) && (trusted[at] > 1 || n.Confined && verified[at] > 1 || n.Unverified && verified[at] > 0) {
			n.Site += originSeparator + string(id)
		}
	}
}
