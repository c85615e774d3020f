package cluster

// DisableSocketMatching simulates a kernel without the nft_socket module.
func (n *Network) DisableSocketMatching() { n.canMatchSockets = func() bool { return false } }

// CanSetTimeouts reports whether the kernel supports timeout policies.
var CanSetTimeouts = canSetTimeouts
