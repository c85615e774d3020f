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
	vipRangeSet = "vip_ranges" // those of virtual IPs
	blockSet    = "blocks"     // those of this node and its containers
	clashSet    = "clashes"    // the site's own networks that overlap the ranges

	vipPortMap  = "vip_ports"     // virtual IP and port -> picker
	backendMap  = "vip_backends"  // virtual IP, port and index -> address and port
	vipMap      = "vips"          // virtual IP -> picker for its other ports
	addressMap  = "vip_addresses" // virtual IP and index -> address
	unservedSet = "vip_unserved"  // virtual IPs and ports without a backend

	restrictedSet       = "restricted"         // containers that restrict their clients
	clientSet           = "clients"            // container and allowed source
	closedToHostSet     = "closed_to_host"     // restricted containers that tasks in the host's network may not reach
	restrictedPortSet   = "restricted_ports"   // host ports that restrict their clients
	portClientSet       = "port_clients"       // host port and allowed source
	restrictedCgroupSet = "restricted_cgroups" // containers in the host's network that restrict their clients
	cgroupClientSet     = "cgroup_clients"     // cgroup and allowed source

	remoteSet       = "remote_restricted"     // host ports of other machines that restrict their clients
	remoteClientSet = "remote_clients"        // such a port and allowed source
	remoteClosedSet = "remote_closed_to_host" // those that tasks in the host's network may not reach

	taskCgroupSet = "task_cgroup"
	shimCgroupSet = "shim_cgroup"
	taskPortSet   = "task_ports" // empty if the kernel can match sockets
)

func declareSets(tx *nft.Transaction) {
	type types = []nftables.SetDatatype
	address, protocol, port := nftables.TypeIPAddr, nftables.TypeInetProto, nftables.TypeInetService
	index := nftables.TypeMark // a 32-bit integer in the machine's byte order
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
		{Name: restrictedSet, Key: types{address}},
		{Name: clientSet, Key: types{address, address}},
		{Name: closedToHostSet, Key: types{address}},
		{Name: restrictedPortSet, Key: types{protocol, port}},
		{Name: portClientSet, Key: types{protocol, port, address}},
		{Name: restrictedCgroupSet, Key: types{nftables.TypeCGroupV2}},
		{Name: cgroupClientSet, Key: types{nftables.TypeCGroupV2, address}},
		{Name: remoteSet, Key: types{address, protocol, port}},
		{Name: remoteClientSet, Key: types{address, protocol, port, address}},
		{Name: remoteClosedSet, Key: types{address, protocol, port}},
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
		// The end is exclusive, and is omitted if it would be past the last address.
		if end := binary.BigEndian.Uint32(start) + 1<<(32-p.Bits()); end != 0 {
			key := binary.BigEndian.AppendUint32(nil, end)
			elements = append(elements, nftables.SetElement{Key: key, IntervalEnd: true})
		}
	}
	return elements
}

// value is the value of an element. It is zero in a set.
type value struct {
	data   string
	picker picker // set in a verdict map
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
	mapped  map[Port]netip.AddrPort // the container behind each mapped host port
	subnet  []netip.Addr            // the containers without a cluster address, which count as the node
	cgroups map[string]uint64       // the cgroup IDs of the existing containers in Spec.Restrictions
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

// resolve returns the final destination of a backend. A connection is translated only once, so a virtual IP cannot
// lead to the node's own address and rely on the translation from there.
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

// addRestriction adds the elements for r. The filters see packets after their destination has been translated, so they
// apply whichever address the client uses.
func (c contents) addRestriction(r Restriction, local localTasks) {
	sources, allowsNode := r.Sources, slices.Contains(r.Sources, local.address)
	if allowsNode {
		sources = slices.Concat(sources, local.subnet)
	}
	// restrict adds key to one set, and key with each source to another.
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

// buildContents returns the elements for spec.
func buildContents(spec Spec, local localTasks, cgroups cgroupIDs) contents {
	c := contents{}
	for _, v := range spec.VIPs {
		c.addVIP(v, local)
	}
	for _, r := range spec.Restrictions {
		c.addRestriction(r, local)
	}
	for set, id := range map[string]uint64{taskCgroupSet: cgroups.tasks, shimCgroupSet: cgroups.shims} {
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
