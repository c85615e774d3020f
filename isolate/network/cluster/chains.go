package cluster

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"muster/isolate/network/bridge"
	"muster/isolate/network/nft"
)

// layout holds the parameters from which the nftables chains are generated. All other state is stored in nftables sets.
type layout struct {
	address netip.Addr // the node's address in the cluster network
	machine netip.Addr // address on which host-network tasks listen; falls back to the node's address
	bridge  string
	shared  bool // see bridge.Config.Shared
	partial bool // see Spec.Partial
	// cgroupLevel is the depth of the containers' parent cgroup in the cgroup hierarchy. It is 0 if the kernel cannot
	// match sockets by cgroup.
	cgroupLevel uint32
	timeouts    bool // see canSetTimeouts
	ipv6        bool // the chains are those of ipv6Table
}

func (l layout) table() nft.Table {
	if l.ipv6 {
		return ipv6Table
	}
	return table
}

func (l layout) source() nft.Field {
	if l.ipv6 {
		return nft.IPv6Source
	}
	return nft.Source
}

func (l layout) destination() nft.Field {
	if l.ipv6 {
		return nft.IPv6Destination
	}
	return nft.Destination
}

// The names of chains that other chains refer to.
const (
	guardChain          = "guard"
	refuseChain         = "refuse"
	unservedChain       = "refuse_unserved"
	balanceChain        = "balance"
	taskSocketChain     = "accept_task_socket"
	hostClientChain     = "drop_task_socket"
	restrictSocketChain = "restrict_task_socket"
	timeWaitChain       = "accept_time_wait"
	fromTunnelChain     = "from_tunnel"
)

const (
	loopback = "lo"
	dnsPort  = 53
	icmpEcho = 8
	// Adding before or after to a standard priority makes a NAT chain run before or after other NAT chains, such as
	// those of the bridge.
	before, after = -10, 10
	// hiddenCgroupLevels is the maximum number of cgroup levels that may lie above the root that the daemon sees. Such
	// levels exist if the daemon runs in a container. They matter because Linux before 6.12 counts levels from the real
	// root.
	hiddenCgroupLevels = 7
)

var (
	fromTunnel = nft.InputDevice.Named(Device)
	toTunnel   = nft.OutputDevice.Named(Device)
	endpoint   = []nft.Field{nft.Destination, nft.Protocol, nft.DestinationPort}
)

// chains returns the table's fixed chains. Each chain is listed after the chains that it refers to.
func (l layout) chains() []nft.Chain {
	if l.ipv6 {
		return l.ipv6Chains()
	}
	return slices.Concat(l.natChains(), l.filterChains(), l.timeoutChains())
}

func (l layout) natChains() []nft.Chain {
	toNode := nft.Destination.Is(l.address.AsSlice()...)
	// Translate the node's cluster address to the machine's address, because a task on the host network may listen only
	// on the machine's address. The DNS port is exempt, because the DNS server listens on the cluster address.
	toMachine := []nft.Rule{
		nft.All(toNode, nft.Protocol.Is(unix.IPPROTO_UDP), nft.DestinationPort.Is(0, dnsPort), nft.Accept),
		nft.All(toNode, nft.Protocol.Is(unix.IPPROTO_TCP), nft.DestinationPort.Is(0, dnsPort), nft.Accept),
		nft.All(toNode, nft.DNAT(l.machine)),
	}
	// A UDP server that is bound to all addresses takes the source address of its replies from the route to the client.
	// If the request's destination was translated to the machine's address, the reply must come from that address.
	// Translating the client's address to the machine's address as well achieves that.
	udpToMachine := nft.All(
		nft.Protocol.Is(unix.IPPROTO_UDP), nft.Translated, nft.Destination.Is(l.machine.AsSlice()...))
	fromContainer := nft.InputDevice.Named(l.bridge)
	if l.shared {
		fromContainer = bridge.FromAnyBridge()
	}
	var arriving, delivered []nft.Rule
	if l.cgroupLevel > 0 { // skip both address translations if the receiving socket does not need them
		arriving = []nft.Rule{
			nft.All(toNode, nft.SocketWildcard.Is(0), nft.Accept),
			nft.All(toNode, nft.In(rangeSet, nft.Source), nft.SocketWildcard.Is(1), nft.Accept),
			nft.All(toNode, nft.Protocol.Is(unix.IPPROTO_TCP), nft.HasSocket, nft.Accept), // also in TIME_WAIT
		}
		delivered = []nft.Rule{nft.All(udpToMachine, nft.SocketWildcard.Is(0), nft.Accept)}
	}
	delivered = append(delivered,
		nft.All(udpToMachine, fromTunnel, nft.SNAT(l.machine)),
		nft.All(udpToMachine, fromContainer, nft.SNAT(l.machine)))
	arriving = append(arriving, nft.All(toNode, fromTunnel, nft.DNAT(l.machine)))
	arriving = append(arriving, toMachine...)
	return []nft.Chain{
		{Name: balanceChain, Rules: []nft.Rule{
			nft.VerdictFrom(vipPortMap, endpoint...),
			nft.All(nft.NotIn(unservedSet, endpoint...), nft.VerdictFrom(vipMap, nft.Destination)),
		}},
		nft.NAT("container_to_vip", nftables.ChainHookPrerouting, nft.PriorityDNAT+before,
			nft.DNATAddressFrom(redirectMap, nft.Source, nft.Destination),
			nft.All(fromContainer, nft.Jump(balanceChain))),
		nft.NAT("host_to_vip", nftables.ChainHookOutput, nft.PriorityDNAT+before, nft.Jump(balanceChain)),
		// The next two chains run after the bridge's chains, which translate the host ports of containers.
		nft.NAT("arriving_at_node", nftables.ChainHookPrerouting, nft.PriorityDNAT+after, arriving...),
		nft.NAT("host_to_node", nftables.ChainHookOutput, nft.PriorityDNAT+after, toMachine...),
		nft.NAT("delivered", nftables.ChainHookInput, nft.PrioritySNAT+before, delivered...),
		nft.NAT("leaving", nftables.ChainHookPostrouting, nft.PrioritySNAT+before,
			// A container in the bridge's private subnet would reply directly to a client in that subnet.
			nft.All(nft.In(blockSet, nft.Destination), translateToClient(l.bridge)),
			translateToClient(loopback),
			nft.All(udpToMachine, nft.Source.Is(l.address.AsSlice()...), nft.SNAT(l.machine)),
			// The host, and containers that have no cluster address of their own, send into the tunnel with the node's
			// cluster address as the source.
			nft.All(toTunnel, nft.NotIn(blockSet, nft.Source), nft.SNAT(l.address)),
			nft.All(nft.In(blockSet, nft.Destination), nft.NotIn(blockSet, nft.Source), nft.FromThisHost,
				nft.SNAT(l.address)),
			// This rule matches connections that the host makes through a virtual IP to a backend outside the cluster
			// network.
			nft.All(nft.Source.Is(l.address.AsSlice()...), l.toSite(), nft.Masquerade)),
	}
}

// toSite matches packets that leave the node unencrypted.
func (l layout) toSite() nft.Rule { return nft.OutputDevice.NotNamed(Device, l.bridge, loopback) }

func (l layout) filterChains() []nft.Chain {
	established := nft.All(nft.Established, nft.Accept)
	notSite := nft.NotIn(clashSet, nft.Destination)
	fromDisconnected := nft.All(nft.In(disconnectedSet, nft.Source), nft.Goto(refuseChain))
	port := []nft.Field{nft.Protocol, nft.DestinationPort}
	noException := nft.All(nft.NotIn(openPortSet, port...),
		nft.NotIn(openPortClientSet, nft.Protocol, nft.DestinationPort, nft.Source))
	vips := vipRangeSet
	if l.partial {
		vips = knownVIPSet
	}
	return []nft.Chain{
		{Name: refuseChain, Rules: []nft.Rule{nft.All(nft.Invalid, nft.Drop), nft.ResetTCP, nft.Reject}},
		// If a packet still has a virtual IP as its destination at this point, the virtual IP has no backend.
		{Name: unservedChain, Rules: []nft.Rule{
			// A flow that began while its virtual IP was unknown must wait for deleteUntranslatedFlows.
			nft.All(nft.In(vips, nft.Destination), notSite, nft.Confirmed, nft.Drop),
			nft.All(nft.In(vips, nft.Destination), notSite, nft.Goto(refuseChain)),
			nft.All(nft.In(unservedSet, endpoint...), nft.Goto(refuseChain)),
		}},
		{Name: taskSocketChain, Rules: l.matchTaskSocket(nft.Accept)},
		{Name: hostClientChain, Rules: l.matchTaskSocket(nft.Drop)},
		{Name: restrictSocketChain, Rules: l.restrictTaskSockets()},
		{Name: timeWaitChain, Rules: l.acceptTimeWait()},
		{Name: fromTunnelChain, Rules: []nft.Rule{
			nft.All(nft.Protocol.Is(unix.IPPROTO_ICMP), nft.ICMPType.Is(icmpEcho), nft.Accept),
			nft.Jump(taskSocketChain),
			nft.All(nft.In(taskPortSet, port...), nft.Accept),
			nft.Jump(timeWaitChain),
			nft.Goto(refuseChain),
		}},
		nft.Filter(guardChain, nftables.ChainHookPrerouting, nft.PriorityRaw,
			nft.All(fromTunnel, nft.NotIn(blockSet, nft.Destination), nft.Drop),
			// Access rules identify clients by their source address, so machines on the local network must not be able
			// to forge a cluster address.
			nft.All(nft.InputDevice.NotNamed(loopback), nft.In(rangeSet, nft.Source), nft.NotIn(clashSet, nft.Source),
				nft.FromWrongDevice, nft.Drop)),
		nft.Filter("input", nftables.ChainHookInput, nft.PriorityFilter,
			established,
			nft.All(nft.InputDevice.Named(loopback), nft.Accept),
			fromDisconnected,
			nft.Jump(acceptPublishedChain),
			nft.All(noException, nft.Jump(restrictSocketChain)),
			nft.All(nft.In(restrictedPortSet, port...), noException,
				nft.NotIn(portClientSet, nft.Protocol, nft.DestinationPort, nft.Source), nft.Drop),
			nft.All(fromTunnel, nft.Goto(fromTunnelChain))),
		nft.Filter("forward", nftables.ChainHookForward, nft.PriorityFilter,
			established,
			nft.Jump(unservedChain),
			// Drop packets that connection tracking considers invalid. NAT does not translate them, so their receiver
			// would reset the connection.
			nft.All(fromTunnel, nft.Invalid, nft.Drop),
			nft.All(toTunnel, nft.Invalid, nft.Drop),
			nft.All(fromTunnel, nft.OutputDevice.NotNamed(l.bridge), nft.Drop),
			nft.All(toTunnel, nft.InputDevice.NotNamed(l.bridge), nft.Drop),
			fromDisconnected,
			nft.All(nft.In(disconnectedSet, nft.Destination), nft.Drop),
			nft.All(nft.In(internalSet, nft.Source), l.toSite(), nft.Goto(refuseChain)),
			nft.All(nft.In(refusedSet, nft.Source, nft.Destination), nft.Goto(refuseChain)),
			nft.All(nft.In(separatedSet, nft.Source, nft.Destination), nft.Drop),
			// Drop, so that a client retransmits until its node has learned of a new neighbor.
			nft.All(nft.In(enclosedSet, nft.Source), nft.NotIn(neighborSet, nft.Source, nft.Destination), nft.Drop),
			nft.Jump(acceptPublishedChain),
			nft.All(nft.In(openSet, endpoint...), nft.Accept),
			nft.All(nft.In(openClientSet, nft.Destination, nft.Protocol, nft.DestinationPort, nft.Source), nft.Accept),
			nft.All(nft.In(restrictedSet, nft.Destination),
				nft.NotIn(clientSet, nft.Destination, nft.Source), nft.Drop),
			nft.All(nft.InputDevice.Named(l.bridge), nft.In(remoteSet, endpoint...),
				nft.NotIn(remoteClientSet, nft.Destination, nft.Protocol, nft.DestinationPort, nft.Source), nft.Drop)),
		nft.Filter("output", nftables.ChainHookOutput, nft.PriorityFilter,
			established,
			nft.Jump(unservedChain),
			// On the host network, restrict only the sockets of tasks. The daemon's health checks must be able to reach
			// every container.
			nft.All(nft.In(closedToHostSet, nft.Destination), nft.Jump(hostClientChain)),
			nft.All(nft.In(remoteClosedSet, endpoint...), nft.Jump(hostClientChain))),
		// Keep cluster traffic from leaving the node unencrypted. The routes alone do not ensure that, because policy
		// routing, such as that of a VPN client, can override them.
		nft.Filter("no_plaintext", nftables.ChainHookPostrouting, nft.PriorityFilter,
			nft.All(l.toSite(), nft.In(rangeSet, nft.Destination), notSite, nft.Drop)),
	}
}

// cgroupLevels returns the possible depths of the containers' parent cgroup, as the kernel counts them.
func (l layout) cgroupLevels() (levels []uint32) {
	for level := l.cgroupLevel; level > 0 && level <= l.cgroupLevel+hiddenCgroupLevels; level++ {
		levels = append(levels, level)
	}
	return levels
}

// matchTaskSocket returns the rules of a chain that applies verdict to packets whose local socket belongs to a task.
func (l layout) matchTaskSocket(verdict nft.Rule) (rules []nft.Rule) {
	for _, level := range l.cgroupLevels() {
		rules = append(rules,
			nft.All(nft.In(shimCgroupSet, nft.SocketCgroup(level+1)), nft.Return),
			nft.All(nft.In(taskCgroupSet, nft.SocketCgroup(level)), verdict))
	}
	return rules
}

// acceptTimeWait returns the rules that admit a client that reuses the port of a recent connection. The kernel then
// finds that connection's TIME_WAIT socket instead of the listener. Such a socket has no cgroup, but it shows that the
// same client was admitted to the same port.
func (l layout) acceptTimeWait() []nft.Rule {
	if l.cgroupLevel == 0 {
		return nil
	}
	return []nft.Rule{
		nft.All(nft.SocketWildcard.Is(0), nft.Return), // every listener matches one of these two rules
		nft.All(nft.SocketWildcard.Is(1), nft.Return),
		nft.All(nft.Protocol.Is(unix.IPPROTO_TCP), nft.HasSocket, nft.Accept),
	}
}

// restrictTaskSockets returns the rules for containers on the host network that accept only certain clients. The rules
// apply to all sockets of such a container.
func (l layout) restrictTaskSockets() (rules []nft.Rule) {
	for _, level := range l.cgroupLevels() {
		container := nft.SocketCgroup(level + 1)
		rules = append(rules, nft.All(nft.In(restrictedCgroupSet, container),
			nft.NotIn(cgroupClientSet, container, nft.Source), nft.Drop))
	}
	return rules
}

// probeSocketMatching tests whether rules can find the cgroup of a socket, which requires Linux 5.13 and nft_socket.
func probeSocketMatching() error {
	if unifiedHierarchy() == "" {
		return errors.ErrUnsupported
	}
	probe := nft.Table{Family: nftables.TableFamilyIPv4, Name: Device + "-probe"}
	chain := nft.Filter("input", nftables.ChainHookInput, nft.PriorityFilter, nft.SocketCgroup(1).Is(0))
	return probe.Supports(chain)
}

// picker identifies an nftables chain that picks a random backend for a virtual IP. All virtual IPs with the same
// number of backends share one chain. A change of backends therefore usually changes only set elements.
type picker struct {
	backends uint32
	anyPort  bool // the chain handles the backends in VIP.OtherPorts
}

func (p picker) name() string {
	if p.anyPort {
		return fmt.Sprintf("pick_address_of_%d", p.backends)
	}
	return fmt.Sprintf("pick_backend_of_%d", p.backends)
}

func (p picker) chain() nft.Chain {
	rule := nft.DNATFrom(backendMap, nft.Destination, nft.Protocol, nft.DestinationPort, nft.Index)
	if p.anyPort {
		rule = nft.DNATAddressFrom(addressMap, nft.Destination, nft.Index)
	}
	return nft.Chain{Name: p.name(), Rules: []nft.Rule{nft.All(nft.PickIndex(p.backends), rule)}}
}
