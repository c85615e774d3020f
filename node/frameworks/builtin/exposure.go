package builtin

import (
	"cmp"
	"slices"
	"sync"

	"muster/node/frameworks/kubernetes/exposure"
	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
	"muster/offers/extension/pool"
	"muster/offers/registry"
	"muster/p2p/identity"
)

// kubernetesClaims returns the ports and hosts of all Kubernetes clusters.
func (b *Schedulers) kubernetesClaims() exposed.Claims {
	claims := b.openingPorts.claims()                           // first, because a port is stored before it is released
	stored, _ := exposed.Decode(b.storedEntries(exposed.Store)) // the map's builder reports unreadable records
	claims.AddClusters(stored...)
	return claims
}

// exposureEnvironment assumes that all nodes have the leader's ports. A node with others protects and reports them itself.
func (b *Schedulers) exposureEnvironment() exposure.Environment {
	env := exposure.Environment{
		Claims: exposed.Claims{}, IsOffered: b.policy().OfferedPortMatcher(), ReservePorts: b.reserveNodePorts,
		CheckGroup:   b.policy().CheckExposure,
		IngressPorts: []uint16{uint16(b.cfg.Settings.IngressHTTPPort), uint16(b.cfg.Settings.IngressHTTPSPort)},
	}
	entries, tenants := b.storedEntries(services.Store), b.policy().Directory()
	env.GroupPools = func(group string) pool.Selector { return tenants.Rules(group, group+"/_").Pools }
	env.TenantPorts = sync.OnceValue(func() map[uint64]bool { return services.TenantHostPorts(entries, tenants) })
	for _, d := range services.NetworkDefinitions(entries) {
		env.Claims.Add("the muster service "+d.ID, d.Published, d.Routes)
	}
	for _, port := range b.cfg.ReservedPorts {
		env.Claims.Add("each node", []route.Published{{Port: port}, {Port: port, UDP: true}}, nil)
	}
	m, _ := b.cfg.Network.Map()
	for id, n := range m.Nodes {
		var assigned *registry.Assignment
		b.cfg.Terms.Read(func(s *registry.State) { assigned = s.Member(string(id)).GetAssignment() })
		machine, ok := exposureMachine(n, assigned.GetLabels()[b.cfg.IngressLabel])
		machine.Pool = assigned.GetPool()
		if ok && !b.cfg.Peers.Unresponsive(identity.PeerID(id)) {
			env.Machines = append(env.Machines, machine)
		}
	}
	slices.SortFunc(env.Machines, func(a, b exposure.Machine) int {
		return cmp.Or(a.Address.Compare(b.Address), cmp.Compare(a.Agent, b.Agent))
	})
	return env
}

// exposureMachine returns false if a node's address must not appear in any status, from which DNS records are often made.
func exposureMachine(n *netmap.Node, ingressLabel string) (exposure.Machine, bool) {
	trusted := !n.Confined || ingressLabel == "true"
	return exposure.Machine{Agent: n.Agent, Address: n.Machine, Ingress: n.Ingress, Trusted: trusted},
		n.Machine.IsValid() && (trusted || !n.Unverified)
}

// lacksIngress reports whether the network map has nodes, none of which is an ingress node.
func (b *Schedulers) lacksIngress() bool {
	m, _ := b.cfg.Network.Map()
	if m == nil {
		return false
	}
	for _, n := range m.Nodes {
		if n.Ingress {
			return false
		}
	}
	return len(m.Nodes) > 0
}
