package bridge

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// writeTable atomically replaces the whole nftables table.
func (b *Bridge) writeTable(c *nftables.Conn, t *nftables.Table) error {
	c.AddTable(t) // add it first, because deleting a missing table fails
	c.DelTable(t)
	c.AddTable(t)
	set := portMap(t)
	var all []nftables.SetElement
	for _, l := range b.leases {
		all = append(all, elements(l.Ports, l.Address.Addr())...)
	}
	if err := c.AddSet(set, all); err != nil {
		return err
	}
	name, subnet := b.cfg.Name, b.subnet
	loopback := netip.MustParsePrefix("127.0.0.0/8")
	drop := []expr.Any{&expr.Verdict{Kind: expr.VerdictDrop}}
	masquerade := []expr.Any{&expr.Masq{}}
	dnat := slices.Concat(toThisHost(), dnatByPortMap(set))
	for _, chain := range []struct {
		name  string
		kind  nftables.ChainType
		hook  *nftables.ChainHook
		prio  *nftables.ChainPriority
		rules [][]expr.Any
	}{
		// Drop packets from containers to the host's loopback addresses, and those with a source outside the subnet.
		{"guard", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, nftables.ChainPriorityRaw, [][]expr.Any{
			slices.Concat(device(expr.MetaKeyIIFNAME, expr.CmpOpEq, name), within(destination, expr.CmpOpEq, loopback), drop),
			slices.Concat(device(expr.MetaKeyIIFNAME, expr.CmpOpEq, name), within(source, expr.CmpOpNeq, subnet), drop),
		}},
		{"arriving", nftables.ChainTypeNAT, nftables.ChainHookPrerouting, nftables.ChainPriorityNATDest, [][]expr.Any{dnat}},
		{"local", nftables.ChainTypeNAT, nftables.ChainHookOutput, nftables.ChainPriorityNATDest, [][]expr.Any{dnat}},
		{"leaving", nftables.ChainTypeNAT, nftables.ChainHookPostrouting, nftables.ChainPriorityNATSource, [][]expr.Any{
			slices.Concat(within(source, expr.CmpOpEq, subnet), device(expr.MetaKeyOIFNAME, expr.CmpOpNeq, name), masquerade),
			// Masquerade packets from a container to a mapped host port, so that the reply returns through the host.
			slices.Concat(within(source, expr.CmpOpEq, subnet), device(expr.MetaKeyOIFNAME, expr.CmpOpEq, name), wasMapped(), masquerade),
			slices.Concat(within(source, expr.CmpOpEq, loopback), device(expr.MetaKeyOIFNAME, expr.CmpOpEq, name), masquerade),
		}},
		// Allow packets from outside only if they are for a mapped port or are replies.
		{"forward", nftables.ChainTypeFilter, nftables.ChainHookForward, nftables.ChainPriorityFilter, [][]expr.Any{
			slices.Concat(device(expr.MetaKeyOIFNAME, expr.CmpOpEq, name), device(expr.MetaKeyIIFNAME, expr.CmpOpNeq, name),
				notEstablished(), notMapped(), drop),
		}},
	} {
		at := c.AddChain(&nftables.Chain{Table: t, Name: chain.name, Type: chain.kind, Hooknum: chain.hook, Priority: chain.prio})
		for _, r := range chain.rules {
			c.AddRule(&nftables.Rule{Table: t, Chain: at, Exprs: r})
		}
	}
	return nil
}

// Offsets of the addresses in the IPv4 header.
const (
	source      = 12
	destination = 16
)

func device(key expr.MetaKey, op expr.CmpOp, name string) []expr.Any {
	padded := make([]byte, unix.IFNAMSIZ)
	copy(padded, name)
	return []expr.Any{&expr.Meta{Key: key, Register: 1}, &expr.Cmp{Op: op, Register: 1, Data: padded}}
}

func within(offset uint32, op expr.CmpOp, p netip.Prefix) []expr.Any {
	return []expr.Any{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: 4},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 4, Mask: ipNet(p).Mask, Xor: make([]byte, 4)},
		&expr.Cmp{Op: op, Register: 1, Data: p.Addr().AsSlice()},
	}
}

func flags(key expr.CtKey, mask uint32, op expr.CmpOp) []expr.Any {
	return []expr.Any{
		&expr.Ct{Key: key, Register: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 4, Mask: binary.NativeEndian.AppendUint32(nil, mask), Xor: make([]byte, 4)},
		&expr.Cmp{Op: op, Register: 1, Data: make([]byte, 4)},
	}
}

const statusDNAT = 1 << 5 // IPS_DST_NAT of linux/netfilter/nf_conntrack_common.h

func wasMapped() []expr.Any { return flags(expr.CtKeySTATUS, statusDNAT, expr.CmpOpNeq) }
func notMapped() []expr.Any { return flags(expr.CtKeySTATUS, statusDNAT, expr.CmpOpEq) }

// notEstablished matches packets that neither belong nor relate to an established connection.
func notEstablished() []expr.Any {
	return flags(expr.CtKeySTATE, expr.CtStateBitESTABLISHED|expr.CtStateBitRELATED, expr.CmpOpEq)
}
