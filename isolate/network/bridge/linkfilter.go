package bridge

import (
	"github.com/google/nftables"

	"muster/isolate/network/nft"
)

// The sets of the link table.
const (
	linkSet    = "links"     // the host's ends of the routed containers' veth pairs
	addressSet = "addresses" // the routed containers' addresses
	bindingSet = "bindings"  // the link, MAC address and IP address of each routed container
)

// linkTable returns the table that filters Ethernet frames. It binds each routed container to its addresses, and lets
// it send only to the host, so that the host's rules see all of its traffic.
//
// Isolated bridge ports cannot replace the second part. If br_netfilter is loaded, the kernel bridges a packet whose
// destination was translated to another container, and would drop it between isolated ports.
func (b *Bridge) linkTable() nft.Table {
	return nft.Table{Family: nftables.TableFamilyBridge, Name: b.cfg.Name}
}

// linkElements returns the lease's elements in the link table.
func (l Lease) linkElements() []element {
	if !l.Routed() {
		return nil
	}
	link, address := nft.Device(l.Link), l.Address.Addr().AsSlice()
	return []element{
		{set: linkSet, key: link},
		{set: addressSet, key: address},
		{set: bindingSet, key: nft.Key(link, l.mac(), address)},
	}
}

// writeLinkTable atomically replaces the link table.
func (b *Bridge) writeLinkTable() error {
	tx := b.linkTable().Replace()
	tx.AddSet(nft.Set{Name: linkSet, Key: []nftables.SetDatatype{nftables.TypeIFName}})
	tx.AddSet(nft.Set{Name: addressSet, Key: []nftables.SetDatatype{nftables.TypeIPAddr}})
	tx.AddSet(nft.Set{
		Name: bindingSet, Key: []nftables.SetDatatype{nftables.TypeIFName, nftables.TypeEtherAddr, nftables.TypeIPAddr},
	})
	for _, l := range b.leases {
		addElements(tx, l.linkElements())
	}
	ip, arp := nft.EtherType.Is(0x08, 0x00), nft.EtherType.Is(0x08, 0x06)
	bound := func(address nft.Field) nft.Rule { return nft.In(bindingSet, nft.InputDevice, nft.SourceMAC, address) }
	tx.AddChain(linkGuard(
		nft.All(ip, bound(nft.Source), nft.DestinationMAC.Is(b.mac()...), nft.Accept),
		nft.All(arp, bound(nft.ARPSender), nft.Accept),
		nft.All(nft.In(linkSet, nft.InputDevice), nft.Drop),
		// Containers in the bridge's subnet may not use a routed container's address, or send to it directly.
		nft.All(ip, nft.In(addressSet, nft.Source), nft.Drop),
		nft.All(arp, nft.In(addressSet, nft.ARPSender), nft.Drop),
		nft.All(nft.DestinationMAC.Is(b.mac()...), nft.Accept),
		nft.All(ip, nft.In(addressSet, nft.Destination), nft.Drop),
	))
	return tx.Commit()
}

func linkGuard(rules ...nft.Rule) nft.Chain {
	return nft.Filter(guardChain, nftables.ChainHookPrerouting, nft.PriorityRaw, rules...)
}
