package cluster

import (
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"muster/isolate/network/conntrack"
)

// Flow is a connection that the kernel tracks.
type Flow struct {
	Client      netip.Addr
	Destination netip.Addr // the address that the client has dialed
	Server      netip.Addr // Destination after translation
	ServerPort  uint16
	UDP         bool
}

func flowOf(f conntrack.Flow) Flow {
	return Flow{
		Client: f.Client.Addr(), Destination: f.Destination.Addr(), Server: f.Server.Addr(),
		ServerPort: f.Server.Port(), UDP: f.Protocol == unix.IPPROTO_UDP,
	}
}

// Flows returns the machine's IPv4 connections. After an error, the list may be incomplete.
func (*Network) Flows() (flows []Flow, err error) {
	err = conntrack.Each(conntrack.AnyProtocol, func(f conntrack.Flow) { flows = append(flows, flowOf(f)) })
	return flows, err
}

// untranslatedFlows matches the flows to a set of virtual IPs that have no backend.
type untranslatedFlows struct {
	vips    map[netip.Addr]bool
	ranges  []netip.Prefix
	clashes []netip.Prefix // local networks, whose flows never match
}

func (u untranslatedFlows) match(tracked conntrack.Flow) bool {
	f := flowOf(tracked)
	contains := func(p netip.Prefix) bool { return p.Contains(f.Destination) }
	return f.Server == f.Destination && !slices.ContainsFunc(u.clashes, contains) &&
		(u.vips[f.Destination] || slices.ContainsFunc(u.ranges, contains))
}

// deleteUntranslatedFlows deletes the flows that began while the kernel had no rule for their virtual IP. NAT rules
// apply only to the first packet of a flow, so its retransmissions would never reach a backend.
func (n *Network) deleteUntranslatedFlows(clashes []netip.Prefix) error {
	if !n.spec.Partial && n.knewAllVIPs {
		return nil
	}
	known, added := map[netip.Addr]bool{}, untranslatedFlows{vips: map[netip.Addr]bool{}, clashes: clashes}
	if !n.spec.Partial {
		added.ranges = n.spec.VIPRanges
	}
	for _, vip := range n.spec.allocatedVIPs() {
		if known[vip] = true; !n.knownVIPs[vip] {
			added.vips[vip] = true
		}
	}
	if len(added.vips)+len(added.ranges) > 0 {
		if err := conntrack.Delete(conntrack.AnyProtocol, added.match); err != nil {
			return fmt.Errorf("delete the flows to newly known virtual IPs: %w", err)
		}
	}
	n.knownVIPs, n.knewAllVIPs = known, !n.spec.Partial
	return nil
}
