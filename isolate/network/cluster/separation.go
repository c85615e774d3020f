package cluster

import "net/netip"

// Separation blocks new connections of a local container. Unless it is Enclosed, it allows all that it does not name.
type Separation struct {
	Address      netip.Addr
	Peers        []netip.Addr // blocked in both directions
	Internal     bool         // the container reaches only its node and the cluster network
	Disconnected bool         // the container reaches nothing, and no task reaches it

	Enclosed  bool // the container reaches only its node and Neighbors
	Neighbors []netip.Addr

	// Redirects translates the destination addresses of the container's connections. The zero address refuses them.
	Redirects map[netip.Addr]netip.Addr
}

func (c contents) addSeparation(s Separation) {
	address := s.Address.AsSlice()
	for _, peer := range s.Peers {
		c.add(separatedSet, address, peer.AsSlice())
		c.add(separatedSet, peer.AsSlice(), address)
	}
	for from, to := range s.Redirects {
		if to.IsValid() {
			c.put(redirectMap, value{data: string(to.AsSlice())}, address, from.AsSlice())
		} else { // after a translation, the reset would come from an address that the client has not dialed
			c.add(refusedSet, address, from.AsSlice())
		}
	}
	if s.Internal {
		c.add(internalSet, address)
	}
	if s.Enclosed {
		c.add(enclosedSet, address)
	}
	for _, neighbor := range s.Neighbors {
		c.add(neighborSet, address, neighbor.AsSlice())
	}
	if s.Disconnected {
		c.add(disconnectedSet, address)
		c.add(closedToHostSet, address)
	}
}

// ContainerAddress returns a local container's address in the cluster network and its gateway. Both are invalid if it
// has no such address.
func (n *Network) ContainerAddress(container string) (address, gateway netip.Addr) {
	if lease, ok := n.bridge.LeaseOf(container); ok && lease.Routed() {
		return lease.Address.Addr(), lease.Gateway
	}
	return address, gateway
}
