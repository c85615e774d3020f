package bridge

import (
	"errors"
	"net/netip"
	"time"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"muster/isolate/network/nft"
)

// The sets of the bridge's IPv4 table.
const (
	portMap = "ports" // maps a protocol and host port to a container's address and port
	// routedSet holds the pair (address, address) for each container in the cluster network. The pairs let a rule match
	// packets whose source and destination are the same container. nftables cannot compare two packet fields directly.
	routedSet = "routed"
	// outOfWindowSet holds the remote address, remote port and local port of each TCP connection that has just had a
	// segment outside its window.
	outOfWindowSet = "out_of_window"
)

const icmpRedirect = 5

// guardChain is the name of the first chain in both of the bridge's tables.
const guardChain = "guard"

func (b *Bridge) table() nft.Table {
	return nft.Table{Family: nftables.TableFamilyIPv4, Name: b.cfg.Name}
}

// restoreRules writes each nftables table if this process has not written it yet, or if other software has removed it.
func (b *Bridge) restoreRules() error {
	if !b.rulesWritten || !b.table().HasRules(guardChain) {
		if err := b.writeTable(); err != nil {
			return err
		}
	}
	if b.countRouted() > 0 && (!b.rulesWritten || !b.linkTable().HasRules(guardChain)) {
		if err := b.writeLinkTable(); err != nil {
			return err
		}
	}
	b.rulesWritten = true
	return nil
}

// addRules makes sure that the tables exist and contain the elements of a lease.
func (b *Bridge) addRules(l Lease) error {
	if l.Subnet.IsValid() {
		b.rulesWritten = false // a subnet needs rules as well as elements
	}
	if err := b.restoreRules(); err != nil {
		return err
	}
	add := func(t nft.Table, elements []element) error {
		tx := t.Begin()
		addElements(tx, elements)
		return tx.Commit()
	}
	return errors.Join(add(b.table(), l.elements()), add(b.linkTable(), l.linkElements()))
}

// deleteRules removes a container's elements and rules from the tables.
func (b *Bridge) deleteRules(id string) error {
	l := b.leases[id]
	if l.Subnet.IsValid() {
		// Rewrite the tables without the lease. It is freed only when all of Release has succeeded.
		delete(b.leases, id)
		defer func() { b.leases[id] = l }()
		return errors.Join(b.writeTable(), b.writeLinkTable(), deleteUDPFlows(l))
	}
	return errors.Join(deleteElements(b.allElements(l)), deleteUDPFlows(l))
}

// element is an element of a named set.
type element struct {
	set        string
	key, value []byte
}

// elements returns the set elements that a lease needs in the IPv4 table.
func (l Lease) elements() (out []element) {
	address := l.Address.Addr().AsSlice()
	for _, p := range l.Ports {
		out = append(out, element{portMap, portKey(p), nft.Key(address, nft.Port(p.Container))})
	}
	if l.Routed() {
		out = append(out, element{set: routedSet, key: nft.Key(address, address)})
	}
	if l.NoLinkLocal {
		out = append(out, element{set: noLinkLocalSet, key: address})
	}
	return out
}

func addElements(tx *nft.Transaction, elements []element) {
	for _, e := range elements {
		tx.AddElements(e.set, nftables.SetElement{Key: e.key, Val: e.value})
	}
}

// tableElement is an element together with the table of its set.
type tableElement struct {
	table nft.Table
	element
}

// allElements returns the elements of a lease in both tables.
func (b *Bridge) allElements(l Lease) (all []tableElement) {
	for _, e := range l.elements() {
		all = append(all, tableElement{b.table(), e})
	}
	for _, e := range l.linkElements() {
		all = append(all, tableElement{b.linkTable(), e})
	}
	return all
}

// deleteElements deletes elements from nftables sets. Elements that do not exist are ignored. It uses one transaction
// for all tables, because each transaction that deletes something waits for an RCU grace period.
func deleteElements(elements []tableElement) error {
	if len(elements) == 0 {
		return nil
	}
	tx := elements[0].table.Begin()
	for _, e := range elements {
		tx.UseTable(e.table)
		tx.DeleteElements(e.set, nftables.SetElement{Key: e.key})
	}
	err := tx.Commit()
	if !errors.Is(err, unix.ENOENT) {
		return err
	}
	if len(elements) == 1 {
		return nil
	}
	// The whole batch failed because an element does not exist. Delete the elements one at a time.
	return errors.Join(deleteElements(elements[:1]), deleteElements(elements[1:]))
}

// writeTable atomically replaces the IPv4 table.
func (b *Bridge) writeTable() error {
	_, guarded, err := b.readForwarding()
	if err != nil {
		return err
	}
	unfiltered := b.lacksFilters(nftables.TableFamilyIPv4)
	if err := b.table().Write(func(tx *nft.Transaction) { b.fillTable(tx, b.chains(guarded, unfiltered)) }); err != nil {
		return err
	}
	b.guarded, b.unfiltered = guarded, unfiltered
	return nil
}

func (b *Bridge) fillTable(tx *nft.Transaction, chains []nft.Chain) {
	tx.AddSet(nft.Set{
		Name:  portMap,
		Key:   []nftables.SetDatatype{nftables.TypeInetProto, nftables.TypeInetService},
		Value: []nftables.SetDatatype{nftables.TypeIPAddr, nftables.TypeInetService},
	})
	tx.AddSet(nft.Set{Name: routedSet, Key: []nftables.SetDatatype{nftables.TypeIPAddr, nftables.TypeIPAddr}})
	tx.AddSet(nft.Set{Name: noLinkLocalSet, Key: []nftables.SetDatatype{nftables.TypeIPAddr}})
	tx.AddSet(outOfWindow(nftables.TypeIPAddr))
	for _, l := range b.leases {
		addElements(tx, l.elements())
	}
	for _, c := range chains {
		tx.AddChain(c)
	}
}

func outOfWindow(address nftables.SetDatatype) nft.Set {
	port := nftables.TypeInetService
	return nft.Set{Name: outOfWindowSet, Key: []nftables.SetDatatype{address, port, port}, Timeout: time.Second}
}

// recordOutOfWindow returns a rule for the input hook. Connection tracking adopts an unknown connection in midstream, so
// such a segment is invalid only if its connection is known. Linux: net/netfilter/nf_conntrack_proto_tcp.c, tcp_new.
func recordOutOfWindow(source nft.Field) nft.Rule {
	return nft.All(nft.Invalid, nft.IsMidstream, nft.InputDevice.NotNamed("lo"),
		nft.AddTo(outOfWindowSet, source, nft.SourcePort, nft.DestinationPort))
}

// dropOutOfWindowReset returns a rule for the output hook. A segment outside the window of a container's connection is
// not translated, so the host receives it. The host's reset would end that connection.
func dropOutOfWindowReset(destination nft.Field) nft.Rule {
	return nft.All(nft.Invalid, nft.IsReset,
		nft.In(outOfWindowSet, destination, nft.DestinationPort, nft.SourcePort), nft.Drop)
}

// FromAnyBridge matches packets from the containers of all nodes on the machine.
func FromAnyBridge() nft.Rule { return nft.InputDevice.HasPrefix(devicePrefix + "-") }

func (b *Bridge) chains(guarded []guardedDevice, unfiltered bool) []nft.Chain {
	name, loopback := b.cfg.Name, netip.MustParsePrefix("127.0.0.0/8")
	toBridge, fromRouted := nft.OutputDevice.Named(name), nft.In(routedSet, nft.Source, nft.Source)
	// Containers must not reach the host's loopback addresses, or use a source address from outside the bridge's
	// networks.
	guard := []nft.Rule{
		nft.All(nft.InputDevice.NotNamed(name), nft.Accept),
		nft.All(nft.Destination.Within(loopback), nft.Drop),
		nft.All(fromRouted, nft.Accept),
	}
	leaving := []nft.Rule{
		nft.All(nft.Source.Within(loopback), toBridge, nft.Masquerade),
		nft.All(fromRouted, nft.OutputDevice.NotNamed(name, TunnelDevice), nft.Masquerade),
		// Masquerade when a container connects to itself through a host port or virtual IP. The connection would fail
		// if the container saw its own address as the source.
		nft.All(nft.In(routedSet, nft.Source, nft.Destination), nft.Masquerade),
	}
	for _, l := range b.leasesWithSubnet() { // the same rules for routed subnets
		from := nft.Source.Within(l.Subnet)
		guard = append(guard, nft.All(from, nft.Accept))
		leaving = append(leaving,
			nft.All(from, nft.OutputDevice.NotNamed(name, TunnelDevice), nft.Masquerade),
			nft.All(from, nft.Destination.Is(l.Address.Addr().AsSlice()...), nft.Masquerade))
	}
	if b.subnet.IsValid() {
		fromSubnet := nft.Source.Within(b.subnet)
		guard = append(guard, nft.All(fromSubnet, nft.Accept))
		leaving = append(leaving,
			nft.All(fromSubnet, nft.OutputDevice.NotNamed(name), nft.Masquerade),
			// Masquerade connections from a container to a mapped host port, so that the replies go back through the
			// host.
			nft.All(fromSubnet, nft.Translated, nft.Masquerade))
	}
	fromPeer := nft.InputDevice.Named(name)
	if b.cfg.Shared {
		fromPeer = FromAnyBridge()
	}
	mapPorts := nft.All(nft.ToThisHost, nft.DNATFrom(portMap, nft.Protocol, nft.DestinationPort))
	chains := []nft.Chain{
		nft.Filter(guardChain, nftables.ChainHookPrerouting, nft.PriorityRaw, append(guard, nft.Drop)...),
		nft.NAT("arriving", nftables.ChainHookPrerouting, nft.PriorityDNAT, mapPorts),
		nft.NAT("local", nftables.ChainHookOutput, nft.PriorityDNAT, mapPorts),
		nft.NAT("leaving", nftables.ChainHookPostrouting, nft.PrioritySNAT, leaving...),
		nft.Filter("input", nftables.ChainHookInput, nft.PriorityFilter, recordOutOfWindow(nft.Source)),
		// Drop ICMP redirects. They would tell the host's containers to talk to each other directly, which the Ethernet
		// filter blocks.
		nft.Filter("output", nftables.ChainHookOutput, nft.PriorityFilter,
			nft.All(toBridge, nft.Protocol.Is(unix.IPPROTO_ICMP), nft.ICMPType.Is(icmpRedirect), nft.Drop),
			dropOutOfWindowReset(nft.Destination)),
		b.transitChain(guarded),
		linkLocalChain(),
		// Traffic from outside the cluster network is forwarded only if it is a reply or is addressed to a mapped port.
		nft.Filter("forward", nftables.ChainHookForward, nft.PriorityFilter,
			// A route, such as a VPN's, may have a lower MTU than the container, and many servers ignore ICMP.
			nft.All(nft.InputDevice.Named(name), nft.ClampMSS()),
			nft.All(nft.Established, nft.Accept),
			nft.All(nft.Translated, nft.Accept),
			// An invalid packet is not masqueraded. Some providers block a machine that sends from a foreign address.
			nft.All(nft.InputDevice.Named(name), nft.Invalid, nft.Drop),
			nft.All(fromPeer, nft.Accept),
			nft.All(toBridge, nft.InputDevice.NotNamed(TunnelDevice), nft.Drop)),
	}
	if unfiltered {
		chains = append(chains, awaitFiltersChain(fromRouted))
	}
	return chains
}

// awaitFiltersChain drops new connections. Unlike a refusal, that lets the client retransmit when the filters are back.
func awaitFiltersChain(fromContainer nft.Rule) nft.Chain {
	return nft.Filter("await_filters", nftables.ChainHookForward, nft.PriorityFilter,
		nft.All(nft.Established, nft.Accept), nft.All(fromContainer, nft.Drop))
}
