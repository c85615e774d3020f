package cluster

// DisableSocketMatching makes n behave as it does on a kernel without nft_socket.
func (n *Network) DisableSocketMatching() { n.canMatchSockets = func() bool { return false } }

// Subscribe exports subscribe.
var Subscribe = subscribe
