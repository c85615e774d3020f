package bridge

import (
	"errors"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"muster/isolate/network/nft"
	"muster/offers/extension/allowlist"
)

// noLinkLocalSet identifies the containers with Lease.NoLinkLocal. It holds their addresses in the IPv4 table, and
// their veth devices in the table that filters Ethernet frames.
const noLinkLocalSet = "no_link_local"

const dnsPort = 53

// SetNoLinkLocal sets Lease.NoLinkLocal for a container that has a lease, and returns the lease. It takes effect in
// Connect.
func (b *Bridge) SetNoLinkLocal(id string, closed bool) Lease {
	b.mu.Lock()
	defer b.mu.Unlock()
	l, found := b.leases[id]
	if !found {
		return l
	}
	if l.NoLinkLocal && !closed {
		b.rulesWritten = false // the sets still have the elements of the container's previous run
	}
	l.NoLinkLocal = closed
	l.Updatable = true
	b.leases[id] = l
	return l
}

// UpdateNoLinkLocal changes Lease.NoLinkLocal for a connected container. It calls save with the new lease while the
// container cannot be disconnected.
func (b *Bridge) UpdateNoLinkLocal(id string, closed bool, save func(Lease) error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	l := b.leases[id]
	if _, connected := b.attached[id]; !connected || !l.Updatable || l.NoLinkLocal == closed {
		return nil
	}
	l.NoLinkLocal = closed
	b.leases[id] = l
	b.rulesWritten = false // after a failure, the checks try again
	return errors.Join(b.restoreRules(), save(l))
}

// linkLocalChain covers both the node's own link-local addresses and those of other machines. It drops packets, because
// the bridge must work on kernels that cannot reject them.
func linkLocalChain() nft.Chain {
	toDNS := nft.All(nft.DestinationPort.Is(0, dnsPort), nft.Accept) // Google's and Azure's name servers are among them
	rules := []nft.Rule{
		nft.All(nft.NotIn(noLinkLocalSet, nft.Source), nft.Accept),
		nft.All(nft.IsReply, nft.Accept), // as to the probes of a cloud's load balancer
		nft.All(nft.Protocol.Is(unix.IPPROTO_UDP), toDNS),
		nft.All(nft.Protocol.Is(unix.IPPROTO_TCP), toDNS),
	}
	for _, network := range allowlist.LinkLocal {
		if network.Addr().Is4() {
			rules = append(rules, nft.All(nft.Destination.Within(network), nft.Drop))
		}
	}
	return nft.Filter("link_local", nftables.ChainHookPrerouting, nft.PriorityFilter, rules...)
}

// dropIPv6Metadata returns rules for the table that filters Ethernet frames, because the IPv6 table has no entries for
// single containers. ipv6 matches the frames' type.
func dropIPv6Metadata(ipv6 nft.Rule) (rules []nft.Rule) {
	for _, network := range allowlist.LinkLocal {
		if network.Addr().Is6() {
			rules = append(rules,
				nft.All(ipv6, nft.IPv6Destination.Within(network), nft.In(noLinkLocalSet, nft.InputDevice), nft.Drop))
		}
	}
	return rules
}
