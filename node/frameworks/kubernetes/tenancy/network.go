package tenancy

import (
	"maps"
	"net/netip"
	"slices"

	"muster/node/frameworks/kubernetes/networkpolicy"
	"muster/offers/extension/allowlist"
	"muster/offers/tenant"
)

// networkPolicies returns the policies for the isolation and the egress rules of a namespace's group.
func (p planner) networkPolicies(namespace string) (all []manifest) {
	add := func(name string, types []string, spec fields) {
		if len(types) > 0 {
			spec["podSelector"], spec["policyTypes"] = fields{}, types
			all = append(all, manifest{key{networkPolicies, namespace, name}, spec, namespace})
		}
	}
	settings, spec := p.settingsOf(namespace), fields{}
	isolated := p.Directory.IsolationOf(p.cluster.PathOf(namespace)).Explicit
	var types []string
	if settings.BlocksOutsideClients() {
		types, spec["ingress"] = append(types, "Ingress"), p.ingressRules(isolated)
	} else if isolated != "" {
		add(networkpolicy.GroupDefaultPolicy, []string{"Ingress"}, fields{"ingress": p.ingressRules(isolated)})
	}
	closesLinkLocal := p.Directory.Secured && p.Directory.Owner(p.cluster.PathOf(namespace)) != "" &&
		!slices.Contains(settings.Allow, tenant.HostNetwork)
	switch {
	case settings.LimitsEgress():
		types, spec["egress"] = append(types, "Egress"), p.egressRules(settings, closesLinkLocal)
	case closesLinkLocal:
		types, spec["egress"] = append(types, "Egress"), allButLinkLocal()
	}
	add(networkpolicy.GroupPolicy, types, spec)
	return all
}

// ingressRules admits the pods and the tasks of a group.
func (p planner) ingressRules(group string) []fields {
	members := slices.DeleteFunc(slices.Sorted(maps.Keys(p.cluster.Namespaces)), func(name string) bool {
		return !tenant.Contains(group, p.cluster.PathOf(name))
	})
	var tasks []netip.Prefix
	for _, s := range p.Network.Workloads() {
		if !tenant.Contains(group, s.ID) || p.cluster.OwnsPath(s.ID) {
			continue
		}
		for _, b := range s.Backends {
			if b.Own { // any other task shares its address with those of other groups
				tasks = append(tasks, netip.PrefixFrom(b.Address, 32))
			}
		}
	}
	slices.SortFunc(tasks, func(a, b netip.Prefix) int { return a.Addr().Compare(b.Addr()) })
	pods := fields{"namespaceSelector": selectNamespaces("In", members...)}
	return []fields{{"from": append(ipBlocks(slices.Compact(tasks)), pods)}}
}

// egressRules allows the cluster network and a group's destinations. A rule without peers would allow everything.
func (p planner) egressRules(settings tenant.Settings, closesLinkLocal bool) []fields {
	rules := []fields{}
	if own := slices.Concat(p.Network.Ranges.Tasks, p.Network.Ranges.VIPs); len(own) > 0 {
		rules = append(rules, fields{"to": ipBlocks(own)})
	}
	list, _ := allowlist.Parse(settings.Egress) // unreadable destinations allow nothing
	for _, rule := range list {
		var networks []netip.Prefix
		for _, r := range rule.Ranges {
			networks = append(networks, networksBetween(r.First, r.Last)...)
		}
		ports := []fields{}
		for _, r := range rule.Ports {
			ports = append(ports, fields{"protocol": r.Protocol, "port": r.First, "endPort": r.Last})
		}
		peers := ipBlocks(networks)
		if closesLinkLocal {
			peers = ipBlocksWithoutLinkLocal(networks...)
		}
		if len(peers) > 0 {
			rules = append(rules, fields{"to": peers, "ports": ports})
		}
	}
	return rules
}

// allButLinkLocal returns egress rules that also allow all DNS queries, because some clouds' name servers are link-local.
func allButLinkLocal() []fields {
	everywhere := netip.PrefixFrom(netip.IPv4Unspecified(), 0)
	return []fields{
		{"to": ipBlocksWithoutLinkLocal(everywhere)},
		{"ports": []fields{{"protocol": "UDP", "port": 53}, {"protocol": "TCP", "port": 53}}},
	}
}

// ipBlocksWithoutLinkLocal keeps a link-local network only if it is named, and not just a part of a larger one.
func ipBlocksWithoutLinkLocal(networks ...netip.Prefix) (peers []fields) {
	for _, n := range networks {
		block := fields{"cidr": n.String()}
		var except []string
		for _, local := range allowlist.LinkLocal {
			if n.Bits() < local.Bits() && n.Contains(local.Addr()) {
				except = append(except, local.String())
			}
		}
		if len(except) > 0 {
			block["except"] = except
		}
		peers = append(peers, fields{"ipBlock": block})
	}
	return peers
}

func ipBlocks(networks []netip.Prefix) (peers []fields) {
	for _, n := range networks {
		peers = append(peers, fields{"ipBlock": fields{"cidr": n.String()}})
	}
	return peers
}

// networksBetween returns the fewest networks that consist of the IPv4 addresses from first to last.
func networksBetween(first, last netip.Addr) (all []netip.Prefix) {
	for first.IsValid() && !last.Less(first) {
		network := netip.PrefixFrom(first, 0)
		for network != network.Masked() || last.Less(lastAddress(network)) {
			network = netip.PrefixFrom(first, network.Bits()+1)
		}
		all, first = append(all, network), lastAddress(network).Next()
	}
	return all
}

func lastAddress(network netip.Prefix) netip.Addr {
	address := network.Addr().As4()
	for bit := network.Bits(); bit < 32; bit++ {
		address[bit/8] |= 0x80 >> (bit % 8)
	}
	return netip.AddrFrom4(address)
}
