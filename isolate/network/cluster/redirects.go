package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"

	"golang.org/x/sys/unix"

	"muster/isolate/network/conntrack"
)

// redirects holds the Redirects of all Separations, by the client's address and the address that it dials.
type redirects map[[2]netip.Addr]netip.Addr

// invalidates reports whether a flow has the wrong server after a change from the old redirects.
func (r redirects) invalidates(old redirects, f Flow) bool {
	key := [2]netip.Addr{f.Client, f.Destination}
	return r[key] != old[key] && f.Server != cmp.Or(r[key], f.Destination)
}

// deleteRedirectedFlows deletes the UDP flows whose redirect has changed. A client that keeps sending would otherwise
// never reach the new container.
func (n *Network) deleteRedirectedFlows() error {
	current := redirects{}
	for _, s := range n.spec.Separations {
		for from, to := range s.Redirects {
			current[[2]netip.Addr{s.Address, from}] = to
		}
	}
	if maps.Equal(current, n.redirects) {
		return nil
	}
	stale := func(f conntrack.Flow) bool { return current.invalidates(n.redirects, flowOf(f)) }
	if err := conntrack.Delete(unix.IPPROTO_UDP, stale); err != nil {
		return fmt.Errorf("delete the UDP flows to replaced containers: %w", err)
	}
	n.redirects = current
	return nil
}
