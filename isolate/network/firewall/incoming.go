package firewall

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Incoming describes how other programs filter the packets that arrive at the machine, in either address family.
type Incoming struct {
	InputCanDrop bool // an input chain has a policy or any rule that can drop or reject a packet
	ForwardDrops bool // a forward chain drops packets by default, with or without exceptions
}

// harmlessTargets lists the targets of iptables that never keep a packet from its socket.
var harmlessTargets = []string{
	"ACCEPT", "RETURN", "LOG", "NFLOG", "AUDIT", "TRACE", "MARK", "CONNMARK", "SECMARK", "CONNSECMARK", "CHECKSUM",
	"TCPMSS", "SET", "SNAT",
}

// InspectIncoming reads the rules of nftables and of legacy iptables.
func InspectIncoming(ctx context.Context) (Incoming, error) {
	in, err := inspectNftables()
	if err != nil {
		return in, fmt.Errorf("read the nftables rules: %w", err)
	}
	for _, ipv6 := range []bool{false, true} {
		saved, err := readLegacy(ctx, ipv6)
		if err != nil {
			return in, fmt.Errorf("read the legacy iptables rules: %w", err)
		}
		in.InputCanDrop = in.InputCanDrop || saved.canDrop(input)
		in.ForwardDrops = in.ForwardDrops || saved.dropsByDefault(forward)
	}
	return in, nil
}

func inspectNftables() (in Incoming, err error) {
	conn, err := nftables.New(nftables.AsLasting())
	if err != nil {
		return in, err
	}
	defer func() { err = errors.Join(err, conn.CloseLasting()) }()
	chains, err := conn.ListChains()
	if err != nil {
		return in, err
	}

	families := []nftables.TableFamily{nftables.TableFamilyIPv4, nftables.TableFamilyIPv6, nftables.TableFamilyINet}
	for _, c := range chains {
		if c.Hooknum == nil || !slices.Contains(families, c.Table.Family) || strings.HasPrefix(c.Table.Name, ownPrefix) {
			continue
		}
		switch {
		case *c.Hooknum == *nftables.ChainHookInput && !in.InputCanDrop:
			if in.InputCanDrop, err = canDrop(conn, c); err != nil {
				return in, err
			}
		case *c.Hooknum == *nftables.ChainHookForward && !in.ForwardDrops:
			rules, err := conn.GetRules(c.Table, c)
			if err != nil {
				return in, err
			}
			in.ForwardDrops = dropsByDefault(c, rules)
		}
	}
	return in, nil
}

// canDrop reports whether a chain, or any chain that it jumps to, can keep a packet from its socket.
func canDrop(conn *nftables.Conn, base *nftables.Chain) (bool, error) {
	if base.Policy != nil && *base.Policy == nftables.ChainPolicyDrop {
		return true, nil
	}
	reached := []string{base.Name}
	for i := 0; i < len(reached); i++ {
		rules, err := conn.GetRules(base.Table, &nftables.Chain{Name: reached[i]})
		if err != nil {
			return false, err
		}
		for _, r := range rules {
			if slices.ContainsFunc(r.Exprs, isDropping) {
				return true, nil
			}
			for _, e := range r.Exprs {
				if v, ok := e.(*expr.Verdict); ok && v.Chain != "" && !slices.Contains(reached, v.Chain) {
					reached = append(reached, v.Chain)
				}
			}
		}
	}
	return false, nil
}

func isDropping(e expr.Any) bool {
	switch e := e.(type) {
	case *expr.Reject, *expr.Queue:
		return true
	case *expr.Verdict:
		return e.Kind == expr.VerdictDrop || e.Kind == expr.VerdictQueue
	case *expr.Lookup: // the elements of a verdict map can change at any time
		return e.IsDestRegSet && e.DestRegister == unix.NFT_REG_VERDICT
	case *expr.Target: // from iptables-nft
		return !slices.Contains(harmlessTargets, e.Name)
	}
	return false
}
