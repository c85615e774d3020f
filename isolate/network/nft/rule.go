package nft

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Rule is a complete nftables rule, or a fragment that can be combined with All.
type Rule []expr.Any

// All joins conditions and actions into one rule.
func All(parts ...Rule) Rule { return slices.Concat(parts...) }

// register is the first of the consecutive 32-bit registers that hold a key or the result of a lookup.
const register = unix.NFT_REG32_00

// Field is a value that a rule can read from a packet.
type Field struct {
	size uint32 // in bytes
	load func(register uint32) expr.Any
}

func header(base expr.PayloadBase, offset, size uint32) Field {
	return Field{size, func(r uint32) expr.Any {
		return &expr.Payload{DestRegister: r, Base: base, Offset: offset, Len: size}
	}}
}

func meta(key expr.MetaKey, size uint32) Field {
	return Field{size, func(r uint32) expr.Any { return &expr.Meta{Key: key, Register: r} }}
}

func socket(key expr.SocketKey, size uint32) Field {
	return Field{size, func(r uint32) expr.Any { return &expr.Socket{Key: key, Register: r} }}
}

// The packet fields that rules can match on.
var (
	InputDevice     = meta(expr.MetaKeyIIFNAME, unix.IFNAMSIZ)
	OutputDevice    = meta(expr.MetaKeyOIFNAME, unix.IFNAMSIZ)
	Mark            = meta(expr.MetaKeyMARK, 4)
	PacketPriority  = meta(expr.MetaKeyPRIORITY, 4)
	DestinationMAC  = header(expr.PayloadBaseLLHeader, 0, 6)
	SourceMAC       = header(expr.PayloadBaseLLHeader, 6, 6)
	EtherType       = header(expr.PayloadBaseLLHeader, 12, 2)
	ARPSender       = header(expr.PayloadBaseNetworkHeader, 14, 4)
	Source          = header(expr.PayloadBaseNetworkHeader, 12, 4)
	Destination     = header(expr.PayloadBaseNetworkHeader, 16, 4)
	IPv6Source      = header(expr.PayloadBaseNetworkHeader, 8, 16)
	IPv6Destination = header(expr.PayloadBaseNetworkHeader, 24, 16)
	Protocol        = meta(expr.MetaKeyL4PROTO, 1)
	SourcePort      = header(expr.PayloadBaseTransportHeader, 0, 2)
	DestinationPort = header(expr.PayloadBaseTransportHeader, 2, 2)
	ICMPType        = header(expr.PayloadBaseTransportHeader, 0, 1)

	// SocketWildcard is 1 if the packet's socket is bound to all addresses, and 0 if it is bound to a specific address.
	SocketWildcard = socket(expr.SocketKeyWildcard, 1)
	// SocketTransparent is 1 if the packet's socket has IP_TRANSPARENT, and 0 for any other socket.
	SocketTransparent = socket(expr.SocketKeyTransparent, 1)
	SocketMark        = socket(expr.SocketKeyMark, 4)
)

// HasSocket matches if the packet has a local socket that is not transparent. Unlike SocketWildcard and SocketCgroup,
// it also matches the remains of a TCP connection in TIME_WAIT.
var HasSocket = SocketTransparent.Is(0)

// Index is the number that PickIndex has chosen, in the machine's byte order. Its type is nftables.TypeClassID.
var Index = meta(expr.MetaKeyPRIORITY, 4)

// PickIndex sets Index to a random number below n. The number is stored as the packet's queueing priority, because nft
// cannot load a saved rule that looks it up directly: a random number has no type that a map could declare. In a NAT
// chain, this affects only the first packet of a connection.
func PickIndex(n uint32) Rule {
	return Rule{
		&expr.Numgen{Register: register, Modulus: n, Type: unix.NFT_NG_RANDOM},
		&expr.Meta{Key: expr.MetaKeyPRIORITY, Register: register, SourceRegister: true},
	}
}

// OneIn matches a packet with the probability 1/n.
func OneIn(n uint32) Rule {
	return Field{4, func(r uint32) expr.Any {
		return &expr.Numgen{Register: r, Modulus: n, Type: unix.NFT_NG_RANDOM}
	}}.Is(0)
}

// SocketCgroup is a field that holds a cgroup ID. It starts from the cgroup that created the packet's socket, and takes
// its ancestor at the given level. A rule with this field does not match if the packet has no socket or there is no
// such ancestor.
func SocketCgroup(level uint32) Field {
	return Field{8, func(r uint32) expr.Any {
		return &expr.Socket{Key: expr.SocketKeyCgroupv2, Level: level, Register: r}
	}}
}

// load reads fields into consecutive registers.
func load(fields ...Field) (rule Rule) {
	next := uint32(register)
	for _, f := range fields {
		rule = append(rule, f.load(next))
		next += (f.size + 3) / 4
	}
	return rule
}

// compare returns a rule that compares a field with value. It pads value with zeros, which is required for device
// names.
func (f Field) compare(op expr.CmpOp, value []byte) Rule {
	padded := make([]byte, f.size)
	copy(padded, value)
	return append(load(f), &expr.Cmp{Op: op, Register: register, Data: padded})
}

// Is matches packets in which the field has the given value.
func (f Field) Is(value ...byte) Rule { return f.compare(expr.CmpOpEq, value) }

// Between matches packets in which a big-endian field is in the inclusive range.
func (f Field) Between(first, last []byte) Rule {
	return append(f.compare(expr.CmpOpGte, first), &expr.Cmp{Op: expr.CmpOpLte, Register: register, Data: last})
}

// Named matches packets whose device has the given name.
func (f Field) Named(name string) Rule { return f.compare(expr.CmpOpEq, []byte(name)) }

// HasPrefix matches packets whose device has a name that starts with prefix.
func (f Field) HasPrefix(prefix string) Rule {
	return append(load(f), &expr.Cmp{Op: expr.CmpOpEq, Register: register, Data: []byte(prefix)})
}

// NotNamed matches packets whose device has none of the given names.
func (f Field) NotNamed(names ...string) (rule Rule) {
	for _, name := range names {
		rule = append(rule, f.compare(expr.CmpOpNeq, []byte(name))...)
	}
	return rule
}

func (f Field) masked(mask []byte, op expr.CmpOp, value []byte) Rule {
	return append(load(f),
		&expr.Bitwise{SourceRegister: register, DestRegister: register, Len: f.size, Mask: mask, Xor: make([]byte, f.size)},
		&expr.Cmp{Op: op, Register: register, Data: value})
}

// Within matches packets in which the address field is inside p.
func (f Field) Within(p netip.Prefix) Rule {
	return f.masked(net.CIDRMask(p.Bits(), p.Addr().BitLen()), expr.CmpOpEq, p.Addr().AsSlice())
}

// In matches packets for which the concatenation of fields is in the named set.
func In(set string, fields ...Field) Rule {
	return append(load(fields...), &expr.Lookup{SourceRegister: register, SetName: set})
}

// NotIn matches packets for which the concatenation of fields is not in the named set.
func NotIn(set string, fields ...Field) Rule {
	return append(load(fields...), &expr.Lookup{SourceRegister: register, SetName: set, Invert: true})
}

// AddTo adds the concatenation of fields to the named set, which must have a timeout. The kernel limits such a set to
// 65535 elements.
func AddTo(set string, fields ...Field) Rule {
	return append(load(fields...), &expr.Dynset{SrcRegKey: register, SetName: set, Operation: unix.NFT_DYNSET_OP_UPDATE})
}

func lookUp(name string, result uint32, fields []Field) Rule {
	lookup := &expr.Lookup{SourceRegister: register, DestRegister: result, IsDestRegSet: true, SetName: name}
	return append(load(fields...), lookup)
}

// VerdictFrom looks up the concatenation of fields in the named map, and applies the verdict that it finds.
func VerdictFrom(name string, fields ...Field) Rule {
	return lookUp(name, unix.NFT_REG_VERDICT, fields)
}

// DNATFrom looks up the concatenation of fields in the named map, and rewrites the destination to the address and port
// that it finds.
func DNATFrom(name string, fields ...Field) Rule {
	return append(lookUp(name, register, fields), &expr.NAT{
		Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: register, RegProtoMin: register + 1,
	})
}

// DNATAddressFrom is like DNATFrom, but the map holds only addresses, and the destination port stays the same.
func DNATAddressFrom(name string, fields ...Field) Rule {
	return append(lookUp(name, register, fields), translate(expr.NATTypeDestNAT))
}

// DNAT rewrites the destination address.
func DNAT(to netip.Addr) Rule {
	return Rule{&expr.Immediate{Register: register, Data: to.AsSlice()}, translate(expr.NATTypeDestNAT)}
}

// DNATTo rewrites the destination's address unless that of to is invalid, and its port unless that of to is 0.
func DNATTo(family nftables.TableFamily, to netip.AddrPort) (rule Rule) {
	const portRegister = register + 4
	nat := &expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(family)}
	if to.Addr().IsValid() {
		rule, nat.RegAddrMin = append(rule, &expr.Immediate{Register: register, Data: to.Addr().AsSlice()}), register
	}
	if to.Port() != 0 {
		rule, nat.RegProtoMin = append(rule, &expr.Immediate{Register: portRegister, Data: Port(to.Port())}), portRegister
	}
	return append(rule, nat)
}

// SNAT rewrites the source address.
func SNAT(to netip.Addr) Rule {
	return Rule{&expr.Immediate{Register: register, Data: to.AsSlice()}, translate(expr.NATTypeSourceNAT)}
}

// SNATTo rewrites the source address to the value of a four-byte field of any type.
//
// The nft program has no casts, and rejects a whole saved ruleset that uses another type as an address. The value
// therefore overwrites the loaded source address as the second word of a copy, of which nft follows only the first. nft
// lists the action as "snat to ip saddr", which it can load and which translates nothing.
func SNATTo(address Field) Rule {
	const size, copied = 8, register + 2
	return append(load(Source, address, Source, Source),
		&expr.Bitwise{
			SourceRegister: register, DestRegister: copied,
			Len: size, Mask: slices.Repeat([]byte{0xff}, size), Xor: make([]byte, size),
		},
		&expr.NAT{Type: expr.NATTypeSourceNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: copied + 1})
}

func translate(kind expr.NATType) expr.Any {
	return &expr.NAT{Type: kind, Family: unix.NFPROTO_IPV4, RegAddrMin: register}
}

// Jump evaluates another chain, and continues with the next rule if that chain has no verdict.
func Jump(chain string) Rule { return Rule{&expr.Verdict{Kind: expr.VerdictJump, Chain: chain}} }

// Goto continues in another chain without returning.
func Goto(chain string) Rule { return Rule{&expr.Verdict{Kind: expr.VerdictGoto, Chain: chain}} }

func hasFlag(key expr.CtKey, mask uint32) Rule {
	flags := Field{4, func(r uint32) expr.Any { return &expr.Ct{Key: key, Register: r} }}
	return flags.masked(binary.NativeEndian.AppendUint32(nil, mask), expr.CmpOpNeq, make([]byte, 4))
}

func hasTCPFlag(flag byte) Rule { return compareTCPFlags(flag, expr.CmpOpNeq, 0) }

func compareTCPFlags(mask byte, op expr.CmpOp, value byte) Rule {
	const flagsOffset = 13
	return All(Protocol.Is(unix.IPPROTO_TCP), load(header(expr.PayloadBaseTransportHeader, flagsOffset, 1)), Rule{
		&expr.Bitwise{SourceRegister: register, DestRegister: register, Len: 1, Mask: []byte{mask}, Xor: []byte{0}},
		&expr.Cmp{Op: op, Register: register, Data: []byte{value}},
	})
}

func isLocal(address expr.Fib) Rule {
	address.Register, address.ResultADDRTYPE = register, true
	kind := Field{4, func(uint32) expr.Any { return &address }}
	return kind.Is(binary.NativeEndian.AppendUint32(nil, unix.RTN_LOCAL)...)
}

const (
	statusDNAT          = 1 << 5 // IPS_DST_NAT in linux/netfilter/nf_conntrack_common.h
	statusConfirmed     = 1 << 3 // IPS_CONFIRMED
	icmpPortUnreachable = 3

	icmpv6PortUnreachable = 4

	tcpFIN, tcpSYN, tcpRST, tcpACK = 0x01, 0x02, 0x04, 0x10
)

// Conditions.
var (
	// Established matches packets that belong or relate to an established connection.
	Established = hasFlag(expr.CtKeySTATE, expr.CtStateBitESTABLISHED|expr.CtStateBitRELATED)
	// IsReply matches packets from the side that has accepted the connection.
	IsReply = Field{1, func(r uint32) expr.Any { return &expr.Ct{Key: expr.CtKeyDIRECTION, Register: r} }}.Is(1)
	// Invalid matches packets that connection tracking cannot assign to a connection. NAT does not apply to them.
	Invalid = hasFlag(expr.CtKeySTATE, expr.CtStateBitINVALID)
	// IsReset matches TCP resets.
	IsReset = hasTCPFlag(tcpRST)
	// IsMidstream matches TCP segments that neither open nor close a connection.
	IsMidstream = compareTCPFlags(tcpFIN|tcpSYN|tcpRST|tcpACK, expr.CmpOpEq, tcpACK)
	// Translated matches connections whose destination was rewritten.
	Translated = hasFlag(expr.CtKeySTATUS, statusDNAT)
	// Confirmed matches connections of which an earlier packet has passed all chains.
	Confirmed = hasFlag(expr.CtKeySTATUS, statusConfirmed)
	// ToThisHost matches packets addressed to any address of the host.
	ToThisHost = isLocal(expr.Fib{FlagDADDR: true})
	// FromThisHost matches packets whose source is any address of the host.
	FromThisHost = isLocal(expr.Fib{FlagSADDR: true})
	// FromWrongDevice matches packets that fail the reverse path check: they arrived on a device other than the one
	// that routes to their source.
	FromWrongDevice = Field{4, func(r uint32) expr.Any {
		return &expr.Fib{Register: r, FlagSADDR: true, FlagIIF: true, ResultOIF: true}
	}}.Is(0)
)

// Actions.
var (
	Accept     = Rule{&expr.Verdict{Kind: expr.VerdictAccept}}
	Drop       = Rule{&expr.Verdict{Kind: expr.VerdictDrop}}
	Return     = Rule{&expr.Verdict{Kind: expr.VerdictReturn}}
	Masquerade = Rule{&expr.Masq{}}
	ResetTCP   = All(Protocol.Is(unix.IPPROTO_TCP), Rule{&expr.Reject{Type: unix.NFT_REJECT_TCP_RST}})
	Reject     = Rule{&expr.Reject{Type: unix.NFT_REJECT_ICMP_UNREACH, Code: icmpPortUnreachable}}
	RejectIPv6 = Rule{&expr.Reject{Type: unix.NFT_REJECT_ICMP_UNREACH, Code: icmpv6PortUnreachable}}
)

// ClampMSS lowers the maximum segment size in a TCP SYN to the limit of the routes in both directions. In nft's syntax,
// it is "tcp flags syn tcp option maxseg size set rt mtu".
func ClampMSS() Rule {
	const maxSegmentOption = 2
	return All(hasTCPFlag(tcpSYN), Rule{
		&expr.Rt{Register: register, Key: expr.RtTCPMSS},
		&expr.Byteorder{SourceRegister: register, DestRegister: register, Op: expr.ByteorderHton, Len: 2, Size: 2},
		&expr.Exthdr{SourceRegister: register, Op: expr.ExthdrOpTcpopt, Type: maxSegmentOption, Offset: 2, Len: 2},
	})
}

// Chain is a named list of rules. A chain without a Hook is evaluated only from other chains.
type Chain struct {
	Name     string
	Type     nftables.ChainType
	Hook     *nftables.ChainHook
	Priority nftables.ChainPriority
	Rules    []Rule
}

// Filter returns a chain that filters the packets at a hook.
func Filter(name string, hook *nftables.ChainHook, priority nftables.ChainPriority, rules ...Rule) Chain {
	return Chain{name, nftables.ChainTypeFilter, hook, priority, rules}
}

// NAT returns a chain that translates connections at a hook. Once a chain has translated a connection, later NAT chains
// at that hook are skipped.
func NAT(name string, hook *nftables.ChainHook, priority nftables.ChainPriority, rules ...Rule) Chain {
	return Chain{name, nftables.ChainTypeNAT, hook, priority, rules}
}

// The standard priorities of chains. Lower values are evaluated first.
const (
	PriorityRaw    nftables.ChainPriority = -300
	PriorityDNAT   nftables.ChainPriority = -100
	PriorityFilter nftables.ChainPriority = 0
	PrioritySNAT   nftables.ChainPriority = 100
)
