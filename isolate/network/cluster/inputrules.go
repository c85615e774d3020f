package cluster

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/google/nftables"

	"muster/isolate/network/firewall"
	"muster/isolate/network/nft"
	"muster/isolate/reconcile"
)

// A translated packet takes the forward hook, so the machine's input rules never see it. If those can drop anything, a
// single port is left to the forwarder's socket. A range has no socket. A client's first packet therefore stays
// untranslated, and passes the input rules. If it survives them, the last input chain records the client and drops the
// packet. The retransmission is translated.

const (
	// admittedSet holds the source, destination, protocol and port of the packets that the input rules have accepted.
	admittedSet = "admitted"
	// admissionLifetime is longer than the pause before a retransmission. A new input rule takes this long to apply to a
	// client that has just connected.
	admissionLifetime = 10 * time.Second

	lastPriority    nftables.ChainPriority = math.MaxInt32 - 1 // only the confirmation of a tracked connection follows
	firewallTimeout                        = 2 * time.Second
)

// allowedForwards returns the Forwards of the Spec that the machine permits.
func (n *Network) allowedForwards() (allowed []Forward) {
	if len(n.spec.Forwards) == 0 || !canFindSockets() {
		return nil
	}
	if n.firewall == nil && slices.ContainsFunc(n.spec.Forwards, yieldsToFirewall) {
		n.firewall = new(inspectFirewall())
	}
	for _, f := range n.spec.Forwards {
		if f.YieldsToFirewall && f.End == 0 && n.isFirewalled() {
			continue
		}
		f.needsAdmission = f.YieldsToFirewall && n.firewall.InputCanDrop
		allowed = append(allowed, f)
	}
	return allowed
}

func (n *Network) isFirewalled() bool {
	return n.firewall != nil && (n.firewall.InputCanDrop || n.firewall.ForwardDrops)
}

func yieldsToFirewall(f Forward) bool { return f.YieldsToFirewall }

func inspectFirewall() firewall.Incoming {
	ctx, cancel := context.WithTimeout(context.Background(), firewallTimeout)
	defer cancel()
	in, err := firewall.InspectIncoming(ctx)
	if err != nil { // the node's status reports a firewall that cannot be read
		return firewall.Incoming{InputCanDrop: true}
	}
	return in
}

// checkFirewall adapts the Forwards to a firewall that has changed.
func (n *Network) checkFirewall(reconcile.Fix) error {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	before := n.firewall
	n.firewall = nil
	if before == nil || !slices.ContainsFunc(n.spec.Forwards, yieldsToFirewall) {
		return nil
	}
	n.firewall = new(inspectFirewall())
	if *n.firewall == *before {
		return nil
	}
	return n.applyAndRecord()
}

func declareAdmittedSet(tx *nft.Transaction, address nftables.SetDatatype) {
	key := []nftables.SetDatatype{address, address, nftables.TypeInetProto, nftables.TypeInetService}
	tx.AddSet(nft.Set{Name: admittedSet, Key: key, Timeout: admissionLifetime})
}

func (l layout) admissionKey() []nft.Field {
	return []nft.Field{l.source(), l.destination(), nft.Protocol, nft.DestinationPort}
}

// admissionChain returns the last input chain. Dropping a packet there also discards its connection tracking entry, so
// the NAT chains see the next one.
func (l layout) admissionChain(all forwards) nft.Chain {
	var rules []nft.Rule
	for _, f := range all {
		if f.needsAdmission && len(f.Backends) > 0 {
			ports := l.matchPorts(f.Protocol, f.Address, f.Number, f.End)
			rules = append(rules, nft.All(ports, nft.AddTo(admittedSet, l.admissionKey()...), nft.Drop))
		}
	}
	if len(rules) > 0 {
		rules = slices.Insert(rules, 0,
			nft.All(nft.Confirmed, nft.Accept),
			nft.All(nft.Translated, nft.Accept),
			nft.All(nft.InputDevice.Named(loopback), nft.Accept),
			nft.All(fromCluster, nft.Accept),
			nft.All(nft.SocketTransparent.Is(0), nft.Accept), // another program has the port
			nft.All(nft.SocketTransparent.Is(1), nft.Accept))
	}
	return nft.Filter("admit_to_ranges", nftables.ChainHookInput, lastPriority, rules...)
}
