package cluster

import (
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"muster/isolate/network/conntrack"
)

// udpBackends holds the valid backends for UDP flows, keyed by the virtual IP and port that the client sends to. Port 0
// matches every port, both in keys and in backends.
type udpBackends map[netip.AddrPort][]netip.AddrPort

func newUDPBackends(spec Spec, local localTasks) udpBackends {
	out := udpBackends{}
	for _, v := range spec.VIPs {
		var backends []netip.AddrPort
		for _, b := range v.UDPBackends {
			backends = append(backends, local.resolve("udp", b))
		}
		if containsAddress(spec.VIPRanges, v.Address) {
			if len(backends) > 0 {
				out[netip.AddrPortFrom(v.Address, 0)] = backends
			}
			continue
		}
		for _, p := range v.Ports { // outside the VIP ranges, only the listed ports are virtual
			if p.Protocol == "udp" {
				out[netip.AddrPortFrom(v.Address, p.Number)] = backends
			}
		}
	}
	return out
}

// invalidates reports whether the change from the old backends may leave existing UDP flows with a wrong destination.
// That happens if a backend was removed. It also happens if a virtual IP outside the cluster's ranges was added,
// because existing flows to that address are not translated.
func (u udpBackends) invalidates(old udpBackends) bool {
	for vip, backends := range old {
		if slices.ContainsFunc(backends, func(b netip.AddrPort) bool { return !slices.Contains(u[vip], b) }) {
			return true
		}
	}
	for vip := range u {
		if _, known := old[vip]; !known && vip.Port() != 0 {
			return true
		}
	}
	return false
}

// staleFlows matches the UDP flows to virtual IPs that do not lead to a current backend.
type staleFlows struct {
	old, current udpBackends
	vipRanges    []netip.Prefix
}

func (s staleFlows) match(flow conntrack.Flow) bool {
	vip, to, from := flow.Destination, flow.Destination.Addr(), flow.Server.Addr()
	if containsAddress(s.vipRanges, to) {
		if to == from {
			return false // the address belongs to the site's own network
		}
		vip = netip.AddrPortFrom(to, 0)
	} else {
		_, was := s.old[vip]
		if _, is := s.current[vip]; !was && !is {
			return false
		}
	}
	return !slices.ContainsFunc(s.current[vip], func(b netip.AddrPort) bool {
		return b.Addr() == from && (b.Port() == 0 || b.Port() == flow.Server.Port())
	})
}

// delete deletes the stale flows from the connection tracking table. NAT rules apply only to the first packet of a
// flow, so a client that keeps sending would otherwise stay with a removed backend forever.
func (s staleFlows) delete() error {
	if err := conntrack.Delete(unix.IPPROTO_UDP, s.match); err != nil {
		return fmt.Errorf("delete the UDP flows of departed backends: %w", err)
	}
	return nil
}
