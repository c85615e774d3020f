package cluster

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/google/nftables"

	"muster/isolate/network/bridge"
	"muster/isolate/network/nft"
)

// The names of the table's sets and maps.
const (
	rangeSet    = "ranges"     // all addresses of the cluster network
	vipRangeSet = "vip_ranges" // address ranges of the virtual IPs
	blockSet    = "blocks"     // address blocks of this node and its containers
	clashSet    = "clashes"    // local networks that overlap the cluster's ranges

	vipPortMap  = "vip_ports"     // virtual IP and port -> chain that picks a backend
	backendMap  = "vip_backends"  // virtual IP, port and index -> address and port
	vipMap      = "vips"          // virtual IP -> chain that picks a backend for any other port
	addressMap  = "vip_addresses" // virtual IP and index -> address
	unservedSet = "vip_unserved"  // virtual IPs and ports without a backend
	knownVIPSet = "vip_known"     // the virtual IPs of a partial Spec

	restrictedSet       = "restricted"         // addresses of containers that accept only certain clients
	clientSet           = "clients"            // pairs of a container address and an allowed client address
	closedToHostSet     = "closed_to_host"     // containers that reject tasks on the host network
	restrictedPortSet   = "restricted_ports"   // host ports that accept only certain clients
	portClientSet       = "port_clients"       // pairs of a host port and an allowed client address
	restrictedCgroupSet = "restricted_cgroups" // cgroups of host-network containers that limit clients
	cgroupClientSet     = "cgroup_clients"     // pairs of a cgroup and an allowed client address

	openSet           = "open"              // container addresses and ports that are exempt from restrictions
	openClientSet     = "open_clients"      // the same, for one client address
	openPortSet       = "open_ports"        // host ports that are exempt from restrictions
	openPortClientSet = "open_port_clients" // the same, for one client address

	remoteSet       = "remote_restricted"     // ports on other machines that accept only certain clients
	remoteClientSet = "remote_clients"        // pairs of a remote port and an allowed client address
	remoteClosedSet = "remote_closed_to_host" // remote ports that reject tasks on the host network

	separatedSet    = "separated"    // pairs of containers that cannot connect to each other
	refusedSet      = "refused"      // a container, and an address at which its connections are refused
	enclosedSet     = "enclosed"     // containers that can connect only to their neighbors
	neighborSet     = "neighbors"    // pairs of such a container and an address that it can connect to
	internalSet     = "internal"     // containers that cannot connect to addresses outside the cluster network
	disconnectedSet = "disconnected" // containers without any connections
	redirectMap     = "redirects"    // container and destination address -> address

	taskCgroupSet = "task_cgroup"
	shimCgroupSet = "shim_cgroup"
	taskPortSet   = "task_ports" // host ports of tasks; used only if sockets cannot be matched
)

func declareSets(tx *nft.Transaction) {
	type types = []nftables.SetDatatype
	address, protocol, port := nftables.TypeIPAddr, nftables.TypeInetProto, nftables.TypeInetService
	index := nftables.TypeClassID // the type of nft.Index
	for _, s := range []nft.Set{
		{Name: rangeSet, Key: types{address}, Interval: true},
		{Name: vipRangeSet, Key: types{address}, Interval: true},
		{Name: blockSet, Key: types{address}, Interval: true},
		{Name: clashSet, Key: types{address}, Interval: true},
		{Name: vipPortMap, Key: types{address, protocol, port}, Value: types{nftables.TypeVerdict}},
		{Name: backendMap, Key: types{address, protocol, port, index}, Value: types{address, port}},
		{Name: vipMap, Key: types{address}, Value: types{nftables.TypeVerdict}},
		{Name: addressMap, Key: types{address, index}, Value: types{address}},
		{Name: unservedSet, Key: types{address, protocol, port}},
		{Name: knownVIPSet, Key: types{address}},
		{Name: restrictedSet, Key: types{address}},
		{Name: clientSet, Key: types{address, address}},
		{Name: closedToHostSet, Key: types{address}},
		{Name: restrictedPortSet, Key: types{protocol, port}},
		{Name: portClientSet, Key: types{protocol, port, address}},
		{Name: restrictedCgroupSet, Key: types{nftables.TypeCGroupV2}},
		{Name: cgroupClientSet, Key: types{nftables.TypeCGroupV2, address}},
		{Name: openSet, Key: types{address, protocol, port}},
		{Name: openClientSet, Key: types{address, protocol, port, address}},
		{Name: openPortSet, Key: types{protocol, port}},
		{Name: openPortClientSet, Key: types{protocol, port, address}},
		{Name: remoteSet, Key: types{address, protocol, port}},
		{Name: remoteClientSet, Key: types{address, protocol, port, address}},
		{Name: remoteClosedSet, Key: types{address, protocol, port}},
		{Name: separatedSet, Key: types{address, address}},
		{Name: refusedSet, Key: types{address, address}},
		{Name: redirectMap, Key: types{address, address}, Value: types{address}},
		{Name: enclosedSet, Key: types{address}},
		{Name: neighborSet, Key: types{address, address}},
		{Name: internalSet, Key: types{address}},
		{Name: disconnectedSet, Key: types{address}},
		{Name: taskCgroupSet, Key: types{nftables.TypeCGroupV2}},
		{Name: shimCgroupSet, Key: types{nftables.TypeCGroupV2}},
		{Name: taskPortSet, Key: types{protocol, port}},
	} {
		tx.AddSet(s)
	}
}

// intervals returns the elements of an interval set that holds the networks.
func intervals(networks []netip.Prefix) (elements []nftables.SetElement) {
	for _, p := range outermost(networks) {
		start := p.Addr().AsSlice()
		elements = append(elements, nftables.SetElement{Key: start})
		// The end of an interval is exclusive. Omit it if the interval extends to the highest IPv4 address.
		if end := binary.BigEndian.Uint32(start) + 1<<(32-p.Bits()); end != 0 {
			key := binary.BigEndian.AppendUint32(nil, end)
			elements = append(elements, nftables.SetElement{Key: key, IntervalEnd: true})
		}
	}
	return elements
}

// value is the value of an element in an nftables map. Elements of a plain set have the zero value.
type value struct {
	data   string
	picker picker // the chain to jump to; used only in verdict maps
}

// contents holds the elements of the sets that change frequently, by set name and encoded key.
type contents map[string]map[string]value

func (c contents) put(set string, v value, key ...[]byte) {
	if c[set] == nil {
		c[set] = map[string]value{}
	}
	c[set][string(nft.Key(key...))] = v
}

func (c contents) add(set string, key ...[]byte) { c.put(set, value{}, key...) }

func (p Port) key() []byte {
	return nft.Key([]byte{bridge.ProtocolNumber(p.Protocol)}, nft.Port(p.Number))
}

func cgroupKey(id uint64) []byte { return binary.NativeEndian.AppendUint64(nil, id) }

func indexKey(i int) []byte { return binary.NativeEndian.AppendUint32(nil, uint32(i)) }

// localTasks describes how this node's tasks are reached.
type localTasks struct {
	layout
	mapped  map[Port]netip.AddrPort // container address and port for each mapped host port
	subnet  []netip.Addr            // containers without a cluster address; they use the node's address
	cgroups map[string]uint64       // the cgroup IDs of the existing containers in Spec.Restrictions

	addresses map[string]netip.Addr // the bridge addresses of those containers, and of those in Spec.Egress
}

func newLocalTasks(l layout, leases []bridge.Lease, cgroups map[string]uint64) localTasks {
	t := localTasks{layout: l, mapped: map[Port]netip.AddrPort{}, cgroups: cgroups}
	for _, lease := range leases {
		for _, p := range lease.Ports {
			t.mapped[Port{p.Protocol, p.Host}] = netip.AddrPortFrom(lease.Address.Addr(), p.Container)
		}
		if !lease.Routed() {
			t.subnet = append(t.subnet, lease.Address.Addr())
		}
	}
	return t
}

// resolve returns the address and port at which a backend really listens. The kernel translates the destination of a
// connection only once. A virtual IP must therefore point directly at the container or machine address, not at the
// node's cluster address, which would need a second translation.
func (t localTasks) resolve(protocol string, backend netip.AddrPort) netip.AddrPort {
	if backend.Addr() != t.address {
		return backend
	}
	if container, ok := t.mapped[Port{protocol, backend.Port()}]; ok {
		return container
	}
	return netip.AddrPortFrom(t.machine, backend.Port())
}

func (c contents) addVIP(v VIP, local localTasks) {
	vip := v.Address.AsSlice()
	for _, p := range v.Ports {
		port := p.key()
		if len(p.Backends) == 0 {
			c.add(unservedSet, vip, port)
			continue
		}
		c.put(vipPortMap, value{picker: picker{backends: uint32(len(p.Backends))}}, vip, port)
		for i, b := range p.Backends {
			b = local.resolve(p.Protocol, b)
			target := nft.Key(b.Addr().AsSlice(), nft.Port(b.Port()))
			c.put(backendMap, value{data: string(target)}, vip, port, indexKey(i))
		}
	}
	if len(v.OtherPorts) > 0 {
		c.put(vipMap, value{picker: picker{backends: uint32(len(v.OtherPorts)), anyPort: true}}, vip)
	}
	for i, b := range v.OtherPorts {
		if b == local.address {
			b = local.machine
		}
		c.put(addressMap, value{data: string(b.AsSlice())}, vip, indexKey(i))
	}
}

// addRestriction adds the set elements that enforce a Restriction. The filters see packets after their destination has
// been translated, so they apply no matter which address the client connected to.
func (c contents) addRestriction(r Restriction, local localTasks) {
	sources, allowsNode := r.Sources, slices.Contains(r.Sources, local.address)
	if allowsNode {
		sources = slices.Concat(sources, local.subnet)
	}
	// restrict adds key to the set targets, and adds a pair of key and each allowed source to the set clients.
	restrict := func(targets, clients string, key []byte) {
		c.add(targets, key)
		for _, s := range sources {
			c.add(clients, key, s.AsSlice())
		}
	}
	restrictContainer := func(container netip.Addr) {
		restrict(restrictedSet, clientSet, container.AsSlice())
		if !allowsNode {
			c.add(closedToHostSet, container.AsSlice())
		}
	}
	switch {
	case r.Remote:
		for _, p := range r.Ports {
			key := nft.Key(r.Address.AsSlice(), p.key())
			restrict(remoteSet, remoteClientSet, key)
			if !allowsNode {
				c.add(remoteClosedSet, key)
			}
		}
	case r.Address != local.address:
		restrictContainer(r.Address)
	default:
		if address, ok := local.addresses[r.Container]; ok {
			restrictContainer(address)
		}
		if id, ok := local.cgroups[r.Container]; ok {
			restrict(restrictedCgroupSet, cgroupClientSet, cgroupKey(id))
		}
		for _, p := range r.Ports {
			if container, ok := local.mapped[p]; ok {
				restrictContainer(container.Addr())
			} else {
				restrict(restrictedPortSet, portClientSet, p.key())
			}
		}
	}
}

// addException adds the set element that opens a port of a container, or a host port.
func (c contents) addException(address netip.Addr, e Exception, local localTasks) {
	if container, ok := local.mapped[e.Port]; ok && address == local.address {
		address, e.Number = container.Addr(), container.Port()
	}
	toAll, toOne, key := openSet, openClientSet, nft.Key(address.AsSlice(), e.key())
	if address == local.address {
		toAll, toOne, key = openPortSet, openPortClientSet, e.key()
	}
	if e.Source.IsValid() {
		c.add(toOne, key, e.Source.AsSlice())
	} else {
		c.add(toAll, key)
	}
}

// buildContents returns the nftables set elements that spec requires.
func buildContents(spec Spec, local localTasks, cgroups cgroupIDs) contents {
	c := contents{}
	for _, v := range spec.VIPs {
		c.addVIP(v, local)
	}
	if spec.Partial {
		for _, vip := range spec.allocatedVIPs() {
			c.add(knownVIPSet, vip.AsSlice())
		}
	}
	for _, r := range spec.Restrictions {
		c.addRestriction(r, local)
		for _, e := range r.Exceptions {
			c.addException(r.Address, e, local)
		}
	}
	for _, s := range spec.Separations {
		c.addSeparation(s)
	}
	c.addEgress(spec.Egress, local)
	for id, set := range map[uint64]string{
		cgroups.tasks: taskCgroupSet, cgroups.revocable: taskCgroupSet, cgroups.batch: taskCgroupSet,
		cgroups.shims: shimCgroupSet,
	} {
		if id != 0 {
			c.add(set, cgroupKey(id))
		}
	}
	if local.cgroupLevel == 0 {
		for _, p := range spec.TaskPorts {
			c.add(taskPortSet, p.key())
		}
	}
	return c
}
