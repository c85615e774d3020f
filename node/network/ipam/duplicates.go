package ipam

import "muster/node/netmap"

// separateDuplicate gives a node its own site if another node at its site has the same machine address, as VMs have
// that are each behind their own NAT. Other nodes then reach it through the tunnel.
//
// A confined node's address never affects a trusted node, and affects no node at all until a leader has verified it.
func separateDuplicate(d *derivation, n *netmap.Node, offline bool) {
	machine := n.Machine.String()
	// Offline nodes move in the first pass, so that a machine that has replaced one of them stays at its site.
	for pass, mayMove := range []bool{offline, !offline} {
		trusted := subject{trustedMachine, uint8(pass), n.Site, machine}
		verified := subject{verifiedMachine, uint8(pass), n.Site, machine}
		if n.Machine.IsGlobalUnicast() && !n.Unverified {
			d.claim(verified, string(d.id))
			if !n.Confined {
				d.claim(trusted, string(d.id))
			}
		}
		rivals, limit := trusted, 1
		if n.Confined {
			rivals = verified
		}
		if n.Unverified { // has made no claim itself
			limit = 0
		}
		if mayMove && d.countValues(rivals) > limit {
			n.Site += originSeparator + string(d.id)
		}
	}
}
