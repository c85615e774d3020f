package cluster

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"muster/isolate/network/bridge"
	"muster/isolate/runc/state"
)

// minPrefixBits is the shortest prefix length that is treated as a real network. VPN clients use shorter prefixes, such
// as 0.0.0.0/1 and 128.0.0.0/1, to override the default route.
const minPrefixBits = 8

// maxSummaryBits is the longest prefix length of a summary route. Company VPNs route all of 10.0.0.0/8 or
// 172.16.0.0/12, whichever parts of it are in use.
const maxSummaryBits = 12

const dumpRetries = 5

// machine is a snapshot of the machine's IPv4 addresses and routes.
type machine struct {
	routed    []netip.Prefix  // networks in which the machine has an address or a route, sorted
	summaries []netip.Prefix  // the summary routes in the main table
	specific  []netip.Prefix  // the networks of all addresses and of all other routes
	addresses []netlink.Addr  // all IPv4 addresses of the machine
	routes    []netlink.Route // the routes that this package has added
}

func inspectMachine() (machine, error) {
	m, err := listAddressesAndRoutes()
	// Retry if the kernel interrupts the listing. It does so whenever a device changes, for example when a container
	// starts.
	for retries := dumpRetries; retries > 0 && errors.Is(err, netlink.ErrDumpInterrupted); retries-- {
		m, err = listAddressesAndRoutes()
	}
	return m, err
}

func listAddressesAndRoutes() (m machine, err error) {
	if m.addresses, err = netlink.AddrList(nil, netlink.FAMILY_V4); err != nil {
		return m, fmt.Errorf("list addresses: %w", err)
	}
	for _, a := range m.addresses {
		p := toPrefix(a.IPNet)
		// Skip the node's own cluster address, which is assigned to both the tunnel device and the bridge.
		if own := p.IsSingleIP() && strings.HasPrefix(a.Label, "muster"); !own && !p.Addr().IsLoopback() {
			m.specific = append(m.specific, p.Masked())
		}
	}
	anyTable := &netlink.Route{Table: unix.RT_TABLE_UNSPEC}
	add := func(r netlink.Route) bool {
		switch {
		case r.Protocol == bridge.RouteProtocol:
			if r.Priority >= tunnelMetric { // routes with a lower metric are the bridge's routes to containers
				m.routes = append(m.routes, r)
			}
		case r.Type != unix.RTN_UNICAST || r.Dst == nil || isDefault(toPrefix(r.Dst)):
		case r.Table == unix.RT_TABLE_MAIN && toPrefix(r.Dst).Bits() <= maxSummaryBits:
			m.summaries = append(m.summaries, toPrefix(r.Dst))
		default:
			m.specific = append(m.specific, toPrefix(r.Dst))
		}
		return true
	}
	if err := netlink.RouteListFilteredIter(netlink.FAMILY_V4, anyTable, netlink.RT_FILTER_TABLE, add); err != nil {
		return m, fmt.Errorf("list routes: %w", err)
	}
	m.specific = slices.DeleteFunc(m.specific, isDefault)
	m.routed = outermost(slices.Concat(m.specific, m.summaries))
	return m, nil
}

func isDefault(p netip.Prefix) bool { return p.Bits() < minPrefixBits }

// localNetworks returns the machine's networks that take precedence over the cluster's ranges. A summary route does not
// if a range is more specific.
func (m machine) localNetworks(ranges []netip.Prefix) []netip.Prefix {
	kept := slices.DeleteFunc(slices.Clone(m.summaries), func(summary netip.Prefix) bool {
		return slices.ContainsFunc(ranges, func(p netip.Prefix) bool { return p.Bits() > summary.Bits() && p.Overlaps(summary) })
	})
	return outermost(append(kept, m.specific...))
}

func (m machine) prefixes() (all []netip.Prefix) {
	for _, a := range m.addresses {
		all = append(all, toPrefix(a.IPNet))
	}
	return all
}

func (m machine) hasAddress(a netip.Addr) bool {
	return slices.ContainsFunc(m.addresses, func(b netlink.Addr) bool { return toPrefix(b.IPNet).Addr() == a })
}

// OverlappingNetworks returns the networks in routed that overlap one of the cluster network's ranges.
func OverlappingNetworks(routed, ranges []netip.Prefix) (out []netip.Prefix) {
	for _, p := range routed {
		if slices.ContainsFunc(ranges, p.Overlaps) {
			out = append(out, p)
		}
	}
	return out
}

func toPrefix(n *net.IPNet) netip.Prefix {
	addr, _ := netip.AddrFromSlice(n.IP) // netlink returns 4 or 16 bytes
	ones, _ := n.Mask.Size()
	return netip.PrefixFrom(addr.Unmap(), ones)
}

func toIPNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

// cgroupIDs holds the IDs of the cgroups by which the rules recognize the sockets of tasks. An ID is 0 if the cgroup
// does not exist.
type cgroupIDs struct {
	tasks     uint64 // the parent cgroup of all containers
	revocable uint64 // its sibling for revocable containers
	batch     uint64 // its sibling for batch containers
	shims     uint64 // the child cgroup that holds muster's own helper processes
}

func readCgroupIDs(parent string) cgroupIDs {
	return cgroupIDs{
		tasks: cgroupID(parent), revocable: cgroupID(state.RevocableCgroup(parent)), shims: cgroupID(state.ShimCgroup(parent)),
		batch: cgroupID(state.BatchCgroup(parent)),
	}
}

// cgroupID returns the ID of a cgroup in the v2 hierarchy, or 0 if the cgroup does not exist. Containers always join
// the v2 hierarchy, even if the machine's controllers use cgroup v1.
func cgroupID(path string) uint64 {
	var s unix.Stat_t
	if root := unifiedHierarchy(); root == "" || unix.Stat(filepath.Join(root, path), &s) != nil {
		return 0
	}
	return s.Ino
}

// unifiedHierarchy returns the mount point of cgroup v2, or "" if there is none.
func unifiedHierarchy() string {
	roots, _ := state.Hierarchies() // on error, Status reports that task sockets cannot be identified
	return roots[""]
}
