package bridge

import (
	"github.com/google/nftables"

	"muster/isolate/network/nft"
)

// Names of the nftables sets in the table that filters Ethernet frames.
const (
	linkSet    = "links"     // host-side veth devices of the containers in the cluster network
	addressSet = "addresses" // addresses of the containers in the cluster network
	bindingSet = "bindings"  // veth device, MAC address and IP address of each container in the cluster network

	ipv6BindingSet = "ipv6_bindings"
)

// linkTable returns the nftables table that filters Ethernet frames. A container in the cluster network may use only
// its own MAC address, IP address and routed subnet. It may also send only to the host, so that the host's rules see
// all of its traffic.
//
// Isolated bridge ports cannot be used to enforce the second rule. If br_netfilter is loaded, the kernel bridges a
// packet whose destination was translated to another container, and would drop that packet between isolated ports.
func (b *Bridge) linkTable() nft.Table {
	return nft.Table{Family: nftables.TableFamilyBridge, Name: b.cfg.Name}
}

// linkElements returns the set elements that a lease needs in the table that filters Ethernet frames.
func (l Lease) linkElements() []element {
	if !l.Routed() {
		return nil
	}
	link, address := nft.Device(l.Link), l.Address.Addr().AsSlice()
	elements := []element{
		{set: linkSet, key: link},
		{set: addressSet, key: address},
		{set: bindingSet, key: nft.Key(link, l.mac(), address)},
		{set: ipv6BindingSet, key: nft.Key(link, l.mac(), IPv6Address(l.Address.Addr()).AsSlice())},
	}
	if l.NoLinkLocal {
		elements = append(elements, element{set: noLinkLocalSet, key: link})
	}
	return elements
}

// writeLinkTable atomically replaces the nftables table that filters Ethernet frames.
func (b *Bridge) writeLinkTable() error { return b.linkTable().Write(b.fillLinkTable) }

func (b *Bridge) fillLinkTable(tx *nft.Transaction) {
	tx.AddSet(nft.Set{Name: linkSet, Key: []nftables.SetDatatype{nftables.TypeIFName}})
	tx.AddSet(nft.Set{Name: noLinkLocalSet, Key: []nftables.SetDatatype{nftables.TypeIFName}})
	tx.AddSet(nft.Set{Name: addressSet, Key: []nftables.SetDatatype{nftables.TypeIPAddr}})
	binding := func(address nftables.SetDatatype) []nftables.SetDatatype {
		return []nftables.SetDatatype{nftables.TypeIFName, nftables.TypeEtherAddr, address}
	}
	tx.AddSet(nft.Set{Name: bindingSet, Key: binding(nftables.TypeIPAddr)})
	tx.AddSet(nft.Set{Name: ipv6BindingSet, Key: binding(nftables.TypeIP6Addr)})
	for _, l := range b.leases {
		addElements(tx, l.linkElements())
	}
	tx.AddChain(b.linkChain())
}

func (b *Bridge) linkChain() nft.Chain {
	ip, arp, ipv6 := nft.EtherType.Is(0x08, 0x00), nft.EtherType.Is(0x08, 0x06), nft.EtherType.Is(0x86, 0xdd)
	bound := func(address nft.Field) nft.Rule { return nft.In(bindingSet, nft.InputDevice, nft.SourceMAC, address) }
	toHost := nft.DestinationMAC.Is(b.mac()...)
	rules := append(dropIPv6Metadata(ipv6),
		nft.All(ip, bound(nft.Source), toHost, nft.Accept),
		nft.All(arp, bound(nft.ARPSender), nft.Accept),
		nft.All(ipv6, nft.In(ipv6BindingSet, nft.InputDevice, nft.SourceMAC, nft.IPv6Source), toHost, nft.Accept),
		nft.All(ipv6, nft.IPv6Source.Within(IPv6Prefix), nft.Drop),
		nft.All(ipv6, nft.IPv6Destination.Within(IPv6Prefix), nft.Drop),
	)
	for _, l := range b.leasesWithSubnet() {
		from := nft.All(ip, nft.Source.Within(l.Subnet))
		rules = append(rules,
			nft.All(from, nft.InputDevice.Named(l.Link), nft.SourceMAC.Is(l.mac()...), toHost, nft.Accept),
			nft.All(from, nft.Drop))
	}
	rules = append(rules,
		nft.All(nft.In(linkSet, nft.InputDevice), nft.Drop),
		// Containers in the bridge's private subnet must not impersonate a container in the cluster network, or send
		// frames directly to such a container.
		nft.All(ip, nft.In(addressSet, nft.Source), nft.Drop),
		nft.All(arp, nft.In(addressSet, nft.ARPSender), nft.Drop),
		nft.All(toHost, nft.Accept),
	)
	if !b.cfg.Shared { // the chain also sees the frames that other nodes' containers send to their gateways
		rules = append(rules, nft.All(ip, nft.In(addressSet, nft.Destination), nft.Drop))
	}
	return linkGuard(rules...)
}

func linkGuard(rules ...nft.Rule) nft.Chain {
	return nft.Filter(guardChain, nftables.ChainHookPrerouting, nft.PriorityRaw, rules...)
}
