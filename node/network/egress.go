package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path"
	"slices"

	"muster/isolate/egress"
	"muster/isolate/network/cluster"
	"muster/node/netmap"
	"muster/node/netmap/mapdelay"
	"muster/node/network/rules"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/tenant"
)

var errNoEgressFilter = errors.New("the group's egress rules require an address in the cluster network, but the " +
	"container has none: use the network mode container/bridge, on a node that has cluster_network on")

// AwaitEgress returns once this node has the egress rules of a service or job. While its map may be outdated, as after
// a restore, it uses fetch to ask the leader for them. Without a response, the map applies.
func (f *Feature) AwaitEgress(
	ctx context.Context, workload string, fetch func(context.Context, tenant.Directory) tenant.Directory,
) error {
	if len(path.Dir(workload)) <= 1 || f.follower.Status().Current {
		return nil
	}
	want, _ := fetch(ctx, tenant.Directory{}).Settings.Find(workload)
	if !want.LimitsEgress() {
		return nil
	}
	if f.rules == nil {
		return errNoEgressFilter
	}
	ctx, cancel := context.WithTimeout(ctx, mapdelay.MaxFailoverLag+taskFetchTimeout)
	defer cancel()
	for {
		m, changed := f.Local.Map()
		if _, group := m.GroupOf(workload); slices.Equal(group.Egress, want.Egress) {
			return nil
		}
		notify(f.follower.needed)
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("wait for the network map, which has the group's egress rules: %w", ctx.Err())
		}
	}
}

// Egress returns the limits of the connections that this node makes for the service or job with the given path. It
// returns nil unless the path belongs to a tenant.
func (f *Feature) Egress(workload string) *egress.Policy {
	if len(path.Dir(workload)) <= 1 {
		return nil
	}
	policy := egressPolicy(f.Map(), f.cfg.Users.Table().Grants, f.cfg.Users.Secured(), workload)
	if policy != nil {
		policy.Protected = func(to netip.AddrPort) bool {
			local := isLocal(to.Addr())
			return rules.Blocks(f.fetchListeners(to.Addr(), local), workload, to, local)
		}
	}
	return policy
}

// fetchListeners returns a map that has the tasks behind an address. If it cannot fetch them, rules.Blocks denies the
// connection.
func (f *Feature) fetchListeners(ip netip.Addr, local bool) *netmap.Map {
	ctx, cancel := context.WithTimeout(context.Background(), taskFetchTimeout)
	defer cancel()
	for {
		m := f.Map()
		keys := rules.ListenerKeys(m, ip, local)
		if m.Covers(keys...) {
			return m
		}
		if err := f.Fetch(ctx, keys...); err != nil {
			f.cfg.Log.Warn("denying a tenant's connection to an address that cannot be checked", "address", ip, "err", err)
			return m
		}
	}
}

// EgressOfTask is like Egress for a task.
func (f *Feature) EgressOfTask(framework *mesos.FrameworkInfo, task string) *egress.Policy {
	return f.Egress(tenant.PathOfTask(framework, task))
}

func egressPolicy(m *netmap.Map, users acl.Grants, secured bool, workload string) *egress.Policy {
	// The innermost tenant counts, so that the tenants within a group share no downloads.
	owner := ""
	if s := m.Services[netmap.ServiceName(workload)]; s != nil {
		owner = s.Team
	}
	for _, g := range users {
		if g.Role == acl.Deployer && len(g.Group) > len(owner) && tenant.Contains(g.Group, workload) {
			owner = g.Group
		}
	}
	if id, group := m.GroupOf(workload); id != "" {
		return &egress.Policy{
			Group: max(owner, id), DenyLocal: !group.HostNetwork, Listed: listedDestinations(m, group),
			FilterLinkLocal: secured && !group.HostNetwork && !rules.EgressList(group).NamesLinkLocal(),
		}
	}
	if owner == "" {
		return nil
	}
	return &egress.Policy{Group: owner, DenyLocal: secured, FilterLinkLocal: secured}
}

// listedDestinations returns the egress.Policy.Listed of a group.
func listedDestinations(m *netmap.Map, group netmap.Group) func(netip.AddrPort) bool {
	if len(group.Egress) == 0 {
		return nil
	}
	list := rules.EgressList(group)
	return func(to netip.AddrPort) bool {
		if to.Addr().Is6() {
			return cluster.AllowsIPv6(list, to)
		}
		return list.AllowsTCP(to) || m.Ranges.Contains(to.Addr()) && !isLocal(to.Addr())
	}
}

// isLocal reports whether an address may belong to this machine.
func isLocal(ip netip.Addr) bool {
	own, err := net.InterfaceAddrs()
	return err != nil || ip.IsLoopback() || ip.IsUnspecified() || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip.AsSlice())
	})
}
