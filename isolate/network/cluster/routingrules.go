package cluster

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"muster/isolate/network/bridge"
	"muster/isolate/reconcile"
)

// checkRoutingPolicy keeps a VPN that routes everything through its own table from capturing the cluster's addresses.
// That does not get around a kill switch: the tunnel's own packets, and those that leave the cluster, still take the VPN.
// A rule or route that names these addresses is deliberate, and is only reported.
func (n *Network) checkRoutingPolicy(fix reconcile.Fix) error {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	if !n.configured {
		return nil
	}
	own, named, err := listRoutingRules()
	if err != nil {
		return err
	}
	wanted := slices.DeleteFunc(n.spec.ranges(), func(p netip.Prefix) bool {
		return slices.ContainsFunc(slices.Concat(named, n.Status().Clashes), p.Overlaps)
	})
	if n.ipv6.rules != nil {
		wanted = append(wanted, bridge.IPv6Prefix)
	}
	obsolete := slices.DeleteFunc(slices.Clone(own), func(r netlink.Rule) bool {
		return slices.Contains(wanted, toPrefix(r.Dst))
	})
	if err := deleteRoutingRules(obsolete); err != nil {
		return err
	}
	bypassed, drift, err := n.findBypass()
	if drift == "" {
		return err
	}
	if !slices.Contains(wanted, bypassed) {
		return errors.New(drift)
	}
	return fix(drift, func() error {
		if err := errors.Join(deleteRoutingRules(own), addRoutingRules(wanted)); err != nil {
			return err
		}
		if _, drift, _ := n.findBypass(); drift != "" { // the next check reports an error
			return errors.New("a routing rule for the main table has no effect")
		}
		return nil
	})
}

// findBypass returns a network whose traffic a routing rule sends to another device, where the packet filter drops it.
func (n *Network) findBypass() (bypassed netip.Prefix, drift string, _ error) {
	drift, err := withDevice(func(link netlink.Link) (string, error) {
		needs, _ := n.Requirements()
		for _, bypassed = range n.spec.ranges() {
			sample := bypassed.Addr()
			for containsAddress(n.spec.Blocks, sample) {
				sample = sample.Next()
			}
			if !bypassed.Contains(sample) || containsAddress(needs.Local, sample) {
				continue
			}
			routes, err := netlink.RouteGet(sample.AsSlice())
			if err == nil && len(routes) > 0 && routes[0].LinkIndex != link.Attrs().Index {
				err = fmt.Errorf("routing table %d takes precedence", routes[0].Table)
			}
			if err == nil {
				continue
			}
			if missing, err := n.diffRoutes(link); missing != "" || err != nil {
				return "", err // a missing route belongs to another entry
			}
			return fmt.Sprintf("the ranges %v are not all routed to %s: %v", n.spec.ranges(), Device, err), nil
		}
		if bypassed = bridge.IPv6Prefix; n.ipv6.rules == nil {
			return "", nil
		}
		// Without containers, there may be no route at all.
		routes, err := netlink.RouteGet(bypassed.Addr().Next().AsSlice())
		if err == nil && len(routes) > 0 && routes[0].Table != unix.RT_TABLE_MAIN && len(n.bridge.Leases()) > 0 {
			return fmt.Sprintf("routing table %d takes precedence for %s", routes[0].Table, bypassed), nil
		}
		return "", nil
	})()
	return bypassed, drift, err
}

// listRoutingRules returns the rules that this package has added, and the destinations that others send to another
// table than the main one.
func listRoutingRules() (own []netlink.Rule, named []netip.Prefix, _ error) {
	rules, err := netlink.RuleList(netlink.FAMILY_ALL)
	if err != nil && !errors.Is(err, unix.EOPNOTSUPP) { // the kernel may have no policy routing
		return nil, nil, fmt.Errorf("list routing rules: %w", err)
	}
	for _, r := range rules {
		switch {
		case r.Dst == nil:
		case r.Protocol == uint8(bridge.RouteProtocol):
			own = append(own, r)
		case r.Table != unix.RT_TABLE_MAIN && toPrefix(r.Dst).Bits() > maxSummaryBits:
			named = append(named, toPrefix(r.Dst))
		}
	}
	return own, named, nil
}

// addRoutingRules gives the rules no priority, so the kernel puts them before all others except the local table's.
func addRoutingRules(networks []netip.Prefix) error {
	for _, p := range networks {
		rule := netlink.NewRule()
		rule.Dst, rule.Table, rule.Protocol = toIPNet(p), unix.RT_TABLE_MAIN, uint8(bridge.RouteProtocol)
		if err := netlink.RuleAdd(rule); err != nil {
			return fmt.Errorf("add a routing rule for %s: %w", p, err)
		}
	}
	return nil
}

func deleteRoutingRules(rules []netlink.Rule) error {
	for _, r := range rules {
		if err := netlink.RuleDel(&r); err != nil && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("remove the routing rule for %s: %w", r.Dst, err)
		}
	}
	return nil
}

func removeRoutingRules() error {
	own, _, err := listRoutingRules()
	return errors.Join(err, deleteRoutingRules(own))
}
