package clusterdns

import (
	"net/netip"
	"slices"
	"strings"

	"muster/node/apitypes/address"
	"muster/node/netmap"
	"muster/node/network/dns"
	"muster/node/peers"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// machineInputs holds everything that a machineList depends on.
type machineInputs struct {
	version      uint64 // of the directory
	self, leader identity.PeerID
	own          netip.Addr // this machine's address
	ranges       netmap.Ranges
}

func (a machineInputs) equal(b machineInputs) bool {
	return a.version == b.version && a.self == b.self && a.leader == b.leader && a.own == b.own &&
		slices.Equal(a.ranges.Tasks, b.ranges.Tasks) && slices.Equal(a.ranges.VIPs, b.ranges.VIPs)
}

// machineList holds nodes of the directory in the form from which records are built. It is immutable.
type machineList struct {
	inputs      machineInputs
	alive, down []dns.Machine
	hosts       []hostClaim // one for each element of alive
}

// hostClaim is the host name that a node has announced.
type hostClaim struct {
	name    string
	trusted bool // otherwise it counts only if the leader has accepted it
}

// machineCache keeps a machineList for as long as its inputs are unchanged.
type machineCache struct{ last *machineList }

// get calls nodes only if the inputs have changed.
func (c *machineCache) get(in machineInputs, nodes func() []directory.Node) *machineList {
	if c.last == nil || !c.last.inputs.equal(in) {
		c.last = newMachineList(in, nodes())
	}
	return c.last
}

func newMachineList(in machineInputs, nodes []directory.Node) *machineList {
	l := &machineList{inputs: in, alive: make([]dns.Machine, 0, len(nodes)), hosts: make([]hostClaim, 0, len(nodes))}
	for _, d := range nodes {
		m := dns.Machine{
			Node: netmap.NodeID(d.Peer), Agent: d.Labels[peers.AgentLabel], IsLeader: d.Peer == in.leader,
			Address: plausibleAddress(d, in.own, in.ranges), Local: d.Peer == in.self,
			NeverVotes: !registry.MayVote(d.Labels[peers.RoleLabel]), Confined: d.Confined, API: address.API(d),
		}
		if !m.API.IsValid() {
			local, _ := netip.ParseAddrPort(d.API) // a node without an API has port 0
			m.API = netip.AddrPortFrom(m.Address, local.Port())
			m.Closed = true
		}
		if !d.Alive && !m.Local {
			l.down = append(l.down, m)
			continue
		}
		host := d.Labels[peers.HostLabel]
		l.alive = append(l.alive, m)
		l.hosts = append(l.hosts, hostClaim{name: host, trusted: !d.Confined || host == d.Name})
	}
	return l
}

// findHosts returns the addresses of the live machines with the wanted host names. All names are in lower case.
func (l *machineList) findHosts(wanted map[string]bool, m *netmap.Map) map[string]netip.Addr {
	found := map[string]netip.Addr{}
	for i, host := range l.hosts {
		name := strings.ToLower(host.name)
		if !wanted[name] {
			continue
		}
		mapped := m.Nodes[l.alive[i].Node]
		if host.trusted || (mapped != nil && mapped.Hostname == host.name) {
			found[name] = l.alive[i].Address
		}
	}
	return found
}

// plausibleAddress returns a node's machine address, unless a confined node claims one that would lead clients to their
// own machine or to another task. own is this machine's address, which is loopback if all nodes share the machine.
func plausibleAddress(d directory.Node, own netip.Addr, ranges netmap.Ranges) netip.Addr {
	ip := peers.MachineAddress(d).Unmap()
	routable := ip.IsGlobalUnicast() || (ip.IsLoopback() && own.IsLoopback())
	if d.Confined && (!routable || ranges.Contains(ip)) {
		return netip.Addr{}
	}
	return ip
}
