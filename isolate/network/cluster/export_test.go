package cluster

// DisableSocketMatching simulates a kernel without the nft_socket module.
func (n *Network) DisableSocketMatching() { n.canMatchSockets = func() bool { return false } }

// Subscribe makes the function subscribe available to external tests.
var Subscribe = subscribe
