package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"syscall"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"muster/isolate/network/bridge"
	"muster/isolate/network/conntrack"
	"muster/isolate/network/nft"
)

// Forward is a published port that the kernel translates to the node's own instances, for clients on other machines. It
// never takes a port from another program. The forwarder's socket gets the connections that it does not cover.
type Forward struct {
	Port
	End     uint16     // the last port of a range, or 0; a range has no forwarder, so it also serves containers
	Address netip.Addr // invalid for all addresses

	Backends []netip.AddrPort // for new connections; port 0 keeps the destination port
	Running  []netip.AddrPort // those that keep their UDP flows, including Backends

	Remote           bool // other nodes have instances, to which the forwarder may relay UDP flows
	YieldsToFirewall bool // the machine's input rules must apply; see allowedForwards

	needsAdmission bool // translate only the clients in admittedSet
}

func (f Forward) last() uint16 { return max(f.Number, f.End) }

const (
	// forwarderMark identifies the forwarder's sockets. Like clientAddressMark, it avoids the bits of other software.
	forwarderMark = 0x6c

	forwardPortsChain    = "forward_ports"
	acceptPublishedChain = "accept_published"
)

// MarkForwarder lets a Forward take the connections of a listening socket. The caller needs CAP_NET_ADMIN.
func MarkForwarder(socket syscall.RawConn) error {
	var optionErr error
	err := socket.Control(func(fd uintptr) {
		optionErr = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MARK, forwarderMark)
	})
	return errors.Join(err, optionErr)
}

var (
	toForwarder = nft.SocketMark.Is(binary.NativeEndian.AppendUint32(nil, forwarderMark)...)
	// fromCluster matches packets from the tunnel and from the bridges.
	fromCluster = nft.InputDevice.HasPrefix("muster")

	canFindSockets = nft.Capability(func() error {
		probe := nft.Table{Family: nftables.TableFamilyIPv4, Name: Device + "-probe"}
		return probe.Supports(nft.Filter("probe", nftables.ChainHookPrerouting, nft.PriorityFilter, toForwarder))
	})
)

// checkRanges returns an error if the kernel cannot serve a range. Other ports still work through the forwarder.
func (s Spec) checkRanges() error {
	for _, f := range s.Forwards {
		if f.End != 0 && !canFindSockets() {
			return fmt.Errorf("the published ports %d-%d need the kernel module nft_socket", f.Number, f.End)
		}
	}
	return nil
}

// forwards holds the Forwards of one address family, with the addresses at which the backends really listen.
type forwards []Forward

// convertForwards keeps the Forwards of one family, and replaces each backend with the result of convert, if it has one.
func convertForwards(all []Forward, ipv6 bool, convert func(Port, netip.AddrPort) (netip.AddrPort, bool)) (out forwards) {
	for _, f := range all {
		if f.Address.IsValid() && f.Address.Is6() != ipv6 {
			continue
		}
		if f.Address.IsUnspecified() {
			f.Address = netip.Addr{}
		}
		running, usable := f.Running, f.Backends
		f.Running, f.Backends = nil, nil
		for _, b := range running {
			if to, ok := convert(f.Port, b); ok {
				if f.Running = append(f.Running, to); slices.Contains(usable, b) {
					f.Backends = append(f.Backends, to)
				}
			}
		}
		if len(f.Running) > 0 {
			out = append(out, f)
		}
	}
	return out
}

// ipv4Forwards omits the backends in CNI networks, to which the machine may not forward. It also omits the containers
// that have exited, so that their clients reach other instances even without a leader.
func (n *Network) ipv4Forwards(local localTasks) forwards {
	return convertForwards(n.allowedForwards(), false, func(p Port, b netip.AddrPort) (netip.AddrPort, bool) {
		b = local.resolve(p.Protocol, b)
		to := b.Addr()
		return b, to == local.machine || n.bridge.NamespaceOf(to) != "" || slices.Contains(local.subnet, to) ||
			slices.ContainsFunc(n.bridge.Leases(), func(l bridge.Lease) bool { return l.Subnet.Contains(to) })
	})
}

// publishedChains returns the only chains that depend on the Forwards.
func (l layout) publishedChains(all forwards) []nft.Chain {
	var arriving, ranges, singles, accepted []nft.Rule
	for _, f := range all {
		if f.End != 0 {
			ranges = append(ranges, l.translateRange(f)...)
		} else {
			singles = append(singles, l.translateToBackends(f)...)
		}
		for _, b := range f.Running {
			accepted = append(accepted, nft.All(nft.Translated, l.matchBackend(f, b), nft.Accept))
		}
	}
	if len(all) > 0 {
		// Containers go through the forwarder, where a published port counts as outside the cluster.
		singles = slices.Insert(singles, 0, nft.All(fromCluster, nft.Accept))
		accepted = slices.Insert(accepted, 0, nft.All(fromCluster, nft.Return))
		arriving = []nft.Rule{
			nft.All(l.cannotBeForwarded(), nft.Accept),
			nft.All(nft.ToThisHost, toForwarder, nft.Goto(forwardPortsChain)),
			nft.All(nft.ToThisHost, nft.SocketTransparent.Is(0), nft.Accept), // every socket matches one of these two
			nft.All(nft.ToThisHost, nft.SocketTransparent.Is(1), nft.Accept),
			nft.All(nft.ToThisHost, nft.Goto(forwardPortsChain)),
		}
	}
	return []nft.Chain{
		l.admissionChain(all),
		{Name: acceptPublishedChain, Rules: accepted},
		{Name: forwardPortsChain, Rules: append(ranges, singles...)},
		// The host ports of containers take precedence, so this chain runs after the bridge's.
		nft.NAT("published_ports", nftables.ChainHookPrerouting, nft.PriorityDNAT+after/2, arriving...),
	}
}

func (l layout) cannotBeForwarded() nft.Rule {
	if l.ipv6 {
		return nft.IPv6Source.Within(netip.MustParsePrefix("fe80::/10"))
	}
	return fromTunnel
}

func (l layout) matchPorts(protocol string, address netip.Addr, first, last uint16) (rule nft.Rule) {
	if address.IsValid() {
		rule = l.destination().Is(address.AsSlice()...)
	}
	ports := nft.DestinationPort.Is(nft.Port(first)...)
	if last > first {
		ports = nft.DestinationPort.Between(nft.Port(first), nft.Port(last))
	}
	return nft.All(rule, nft.Protocol.Is(bridge.ProtocolNumber(protocol)), ports)
}

// matchBackend matches packets that have been translated to a backend.
func (l layout) matchBackend(f Forward, b netip.AddrPort) nft.Rule {
	if b.Port() == 0 {
		return l.matchPorts(f.Protocol, b.Addr(), f.Number, f.End)
	}
	return l.matchPorts(f.Protocol, b.Addr(), b.Port(), 0)
}

// translateRange returns the rules of a range. The node's containers need no admission, because muster's own rules
// decide what they reach.
func (l layout) translateRange(f Forward) (rules []nft.Rule) {
	if f.needsAdmission {
		direct := f
		direct.needsAdmission = false
		for _, rule := range l.translateToBackends(direct) {
			rules = append(rules, nft.All(fromCluster, rule))
		}
	}
	return append(rules, l.translateToBackends(f)...)
}

// translateToBackends returns rules that choose each backend with the same probability.
func (l layout) translateToBackends(f Forward) (rules []nft.Rule) {
	for i, b := range f.Backends {
		rule := l.matchPorts(f.Protocol, f.Address, f.Number, f.End)
		if f.Protocol == "udp" && b.Addr() == l.machine {
			// A UDP server in the host's network picks the source of its reply by route.
			rule = nft.All(rule, nft.Destination.Is(l.machine.AsSlice()...))
		}
		if f.needsAdmission {
			rule = nft.All(rule, nft.In(admittedSet, l.admissionKey()...))
		}
		if remaining := len(f.Backends) - i; remaining > 1 {
			rule = nft.All(rule, nft.OneIn(uint32(remaining)))
		}
		if f.Protocol == "tcp" && l.timeouts {
			rule = nft.All(rule, nft.UseTimeouts(timeoutPolicy))
		}
		rules = append(rules, nft.All(rule, nft.DNATTo(l.table().Family, b)))
	}
	return rules
}

func (all forwards) udp() forwards {
	return slices.DeleteFunc(slices.Clone(all), func(f Forward) bool { return f.Protocol != "udp" })
}

func (all forwards) find(to netip.AddrPort) (Forward, bool) {
	for _, f := range all {
		if f.Number <= to.Port() && to.Port() <= f.last() && (!f.Address.IsValid() || f.Address == to.Addr()) {
			return f, true
		}
	}
	return Forward{}, false
}

// deleteStaleFlows deletes the UDP flows to the given local addresses that a change from the old forwards has left with
// a departed backend, or with a forwarder that has no other instance to relay to.
func (all forwards) deleteStaleFlows(old forwards, family uint8, local []netip.Prefix) error {
	all, old = all.udp(), old.udp()
	if len(all)+len(old) == 0 || reflect.DeepEqual(all, old) {
		return nil
	}
	err := conntrack.DeleteIn(family, unix.IPPROTO_UDP, func(flow conntrack.Flow) bool {
		f, is := all.find(flow.Destination)
		if _, was := old.find(flow.Destination); !is && !was ||
			!slices.ContainsFunc(local, func(p netip.Prefix) bool { return p.Addr() == flow.Destination.Addr() }) {
			return false
		}
		if flow.Server == flow.Destination {
			return len(f.Backends) > 0 && !f.Remote
		}
		return !slices.ContainsFunc(f.Running, func(b netip.AddrPort) bool {
			return b.Addr() == flow.Server.Addr() && (b.Port() == 0 || b.Port() == flow.Server.Port())
		})
	})
	if err != nil {
		return fmt.Errorf("delete the UDP flows of published ports: %w", err)
	}
	return nil
}
