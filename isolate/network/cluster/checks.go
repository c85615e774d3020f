package cluster

import (
	"fmt"
	"net"
	"net/netip"
	"reflect"
	"slices"

	"github.com/vishvananda/netlink"

	"muster/isolate/network/bridge"
	"muster/isolate/reconcile"
)

// Checks returns the checks of everything that Apply sets up. Most repairs apply the last Spec again.
func (n *Network) Checks() reconcile.Checks {
	return reconcile.Checks{
		reconcile.LocalNetworks: n.checkLocalNetworks,
		reconcile.ClusterRules:  n.reapplyIf(n.diffRules),
		reconcile.TunnelDevice:  n.reapplyIf(diffDevice),
		reconcile.TunnelAddress: n.reapplyIf(withDevice(n.diffAddress)),
		reconcile.TunnelRoutes:  n.reapplyIf(withDevice(n.diffRoutes)),
		reconcile.RoutingPolicy: n.checkRoutingPolicy,
		reconcile.IPv6:          n.checkIPv6,
		reconcile.Firewall:      n.checkFirewall,
	}
}

// diff describes a difference between the machine and the Spec, or returns "".
type diff func() (drift string, err error)

func (n *Network) reapplyIf(differs diff) reconcile.Check {
	return func(fix reconcile.Fix) error {
		n.applyMu.Lock()
		defer n.applyMu.Unlock()
		if !n.configured {
			return nil
		}
		drift, err := differs()
		if drift == "" {
			return err
		}
		return fix(drift, n.applyAndRecord)
	}
}

// checkLocalNetworks adapts the node to the machine's own addresses and routes. Status reports any overlap.
func (n *Network) checkLocalNetworks(fix reconcile.Fix) error {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	m, err := inspectMachine()
	if err != nil {
		return err
	}
	n.updateNeeds(m.routed, m.localNetworks(n.spec.ranges())) // a change causes a new Spec
	if n.rules == nil {
		return nil
	}
	// The rules also depend on the containers, each of which causes an event when it is connected or released.
	local := newLocalTasks(n.layout(m), n.bridge.Leases(), n.restrictedCgroups())
	local.addresses = n.restrictedAddresses()
	if n.rules.layout != local.layout || !n.rules.contents.equal(buildContents(n.spec, local, n.cgroups)) ||
		!reflect.DeepEqual(n.rules.forwards, n.ipv4Forwards(local)) {
		return n.applyAndRecord()
	}
	if failure := n.Status().Error; failure != "" {
		return fix(failure, n.applyAndRecord)
	}
	return n.deleteStaleFlows(local)
}

func (n *Network) diffRules() (string, error) {
	if n.rules == nil {
		return "nftables table " + Device + " is incomplete", nil
	}
	drift, err := n.rules.diff()
	if drift != "" {
		n.rules = nil
	}
	return drift, err
}

func diffDevice() (string, error) {
	switch link, err := findDevice(); {
	case err != nil:
		return "", err
	case link == nil:
		return "device " + Device + " is missing", nil
	case link.Attrs().Flags&net.FlagUp == 0:
		return "device " + Device + " is down", nil
	case link.Attrs().MTU != bridge.TunnelMTU:
		return fmt.Sprintf("device %s has MTU %d instead of %d", Device, link.Attrs().MTU, bridge.TunnelMTU), nil
	}
	return "", nil
}

// withDevice skips a comparison while the tunnel device is missing or down, which diffDevice reports.
func withDevice(differs func(netlink.Link) (string, error)) diff {
	return func() (string, error) {
		link, err := findDevice()
		if link == nil || link.Attrs().Flags&net.FlagUp == 0 {
			return "", err
		}
		return differs(link)
	}
}

func (n *Network) diffAddress(link netlink.Link) (string, error) {
	all, err := netlink.AddrList(link, netlink.FAMILY_V4)
	if err != nil || len(all) == 1 && toPrefix(all[0].IPNet) == netip.PrefixFrom(n.spec.Address, 32) {
		return "", err
	}
	return fmt.Sprintf("device %s has the addresses %v instead of %s", Device, all, n.spec.Address), nil
}

func (n *Network) diffRoutes(link netlink.Link) (string, error) {
	m, err := inspectMachine()
	if err != nil {
		return "", err
	}
	for _, want := range wantedRoutes(n.spec, link.Attrs().Index, n.Status().Clashes) {
		if !slices.ContainsFunc(m.routes, func(r netlink.Route) bool {
			return toPrefix(r.Dst) == toPrefix(want.Dst) && r.Priority == want.Priority && r.LinkIndex == want.LinkIndex
		}) {
			return fmt.Sprintf("the route to %s is missing", want.Dst), nil
		}
	}
	return "", nil
}
