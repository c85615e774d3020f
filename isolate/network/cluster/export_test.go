package cluster

import "net/netip"

// KeepFlowsTo sets whether the next Apply stops short of deleting the untranslated flows to a virtual IP.
func (n *Network) KeepFlowsTo(vip netip.Addr, keep bool) {
	n.knownVIPs[vip], n.knewAllVIPs = keep, false
}

// DisableSocketMatching simulates a kernel without the nft_socket module.
func (n *Network) DisableSocketMatching() { n.canMatchSockets = func() bool { return false } }

// CanSetTimeouts reports whether the kernel supports timeout policies.
var CanSetTimeouts = canSetTimeouts
