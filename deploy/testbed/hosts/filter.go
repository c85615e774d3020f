package hosts

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Router creates a NAT router for the private network 192.168.1.0/24. The router's external device "out" is attached to
// the given bridge. Outgoing traffic is translated to the router's external address, and only replies are let in.
// Private hosts connect to the router's own bridge "lan", and use 192.168.1.1 as their gateway.
func Router(dir, name, cidr, bridge string) (*Host, error) {
	return RouterFor(dir, name, cidr, bridge, defaultGateway)
}

const defaultGateway = "192.168.1.1/24"

// RouterFor is like Router, but for a different private network. gateway is the router's address in that network, in
// CIDR notation.
func RouterFor(dir, name, cidr, bridge, gateway string) (*Host, error) {
	return routerWith(dir, name, cidr, bridge, gateway, &expr.Masq{})
}

// SymmetricRouter is like Router, but gives each connection a random external port, so peers cannot predict it.
func SymmetricRouter(dir, name, cidr, bridge string) (*Host, error) {
	return routerWith(dir, name, cidr, bridge, defaultGateway, &expr.Masq{FullyRandom: true})
}

func routerWith(dir, name, cidr, bridge, gateway string, nat *expr.Masq) (*Host, error) {
	h, err := New(dir, name)
	if err != nil {
		return nil, err
	}
	err = h.ConnectToBridge("out", cidr, "", nil, bridge)
	if err == nil {
		err = h.route("out", gateway, nat)
	}
	if err != nil {
		return nil, fmt.Errorf("router %s: %w", name, err)
	}
	return h, nil
}

// Router is like the function Router, but the router's external device is a link of d.
func (d *WAN) Router(dir, name, cidr string) (*Host, error) {
	h, err := New(dir, name)
	if err != nil {
		return nil, err
	}
	if err := d.Connect(h, cidr); err != nil {
		return h, err
	}
	return h, h.route("far", "192.168.1.1/24", &expr.Masq{})
}

// route makes h a NAT router with the given external device.
func (h *Host) route(external, gateway string, nat *expr.Masq) error {
	return h.Do(func() error {
		if err := Bridge("lan", gateway); err != nil {
			return err
		}
		if err := os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0o644); err != nil {
			return err
		}
		return hide(external, nat)
	})
}

// hide installs the NAT rules in the calling thread's network namespace.
func hide(external string, nat *expr.Masq) error {
	c, err := nftables.New()
	if err != nil {
		return err
	}
	table := c.AddTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: "site"})
	device := func(key expr.MetaKey) []expr.Any {
		name := make([]byte, unix.IFNAMSIZ)
		copy(name, external)
		return []expr.Any{&expr.Meta{Key: key, Register: 1}, &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: name}}
	}
	leaving := c.AddChain(&nftables.Chain{Table: table, Name: "leaving", Type: nftables.ChainTypeNAT,
		Hooknum: nftables.ChainHookPostrouting, Priority: nftables.ChainPriorityNATSource})
	c.AddRule(&nftables.Rule{Table: table, Chain: leaving, Exprs: append(device(expr.MetaKeyOIFNAME), nat)})
	unasked := slices.Concat(device(expr.MetaKeyIIFNAME), []expr.Any{
		&expr.Ct{Register: 1, Key: expr.CtKeySTATE},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 4, Xor: make([]byte, 4),
			Mask: []byte{byte(expr.CtStateBitESTABLISHED | expr.CtStateBitRELATED), 0, 0, 0}},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: make([]byte, 4)},
		&expr.Verdict{Kind: expr.VerdictDrop},
	})
	for name, hook := range map[string]*nftables.ChainHook{"through": nftables.ChainHookForward, "in": nftables.ChainHookInput} {
		chain := c.AddChain(&nftables.Chain{Table: table, Name: name, Type: nftables.ChainTypeFilter, Hooknum: hook, Priority: nftables.ChainPriorityFilter})
		c.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: unasked})
	}
	return c.Flush()
}

// BlockUDP makes a router silently drop all UDP packets that it would forward.
func (h *Host) BlockUDP() error {
	return h.dropForwarded(&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{unix.IPPROTO_UDP}})
}

// AllowOnlyTCPPort makes a router silently drop all packets except those of TCP connections to one port.
func (h *Host) AllowOnlyTCPPort(port uint16) error {
	var match []expr.Any
	for _, offset := range []uint32{0, 2} { // of the source and destination ports
		match = append(match, &expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: 2, DestRegister: 1},
			&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: binary.BigEndian.AppendUint16(nil, port)})
	}
	return errors.Join(h.BlockUDP(), h.dropForwarded(match...))
}

// DropLargeUDP makes a router silently drop the UDP packets that exceed size bytes.
func (h *Host) DropLargeUDP(size uint16) error {
	const lengthOffset = 2
	return h.dropForwarded(&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{unix.IPPROTO_UDP}},
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: lengthOffset, Len: 2, DestRegister: 1},
		&expr.Cmp{Op: expr.CmpOpGt, Register: 1, Data: binary.BigEndian.AppendUint16(nil, size)})
}

func (h *Host) dropForwarded(match ...expr.Any) error {
	err := h.Do(func() error {
		c, err := nftables.New()
		if err != nil {
			return err
		}
		table := c.AddTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: "firewall"})
		chain := c.AddChain(&nftables.Chain{Table: table, Name: "forward", Type: nftables.ChainTypeFilter,
			Hooknum: nftables.ChainHookForward, Priority: nftables.ChainPriorityFilter})
		c.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: append(match, &expr.Verdict{Kind: expr.VerdictDrop})})
		return c.Flush()
	})
	if err != nil {
		return fmt.Errorf("add a firewall rule on %s: %w", h.Name, err)
	}
	return nil
}

// Offsets of the addresses in an IPv4 header.
const (
	sourceOffset      = 12
	destinationOffset = 16
)

// Partition partitions the host by silently dropping packets. It drops incoming packets whose source is listed in from,
// and outgoing packets whose destination is listed in to. The addresses must be IPv4. Each call replaces the rules of
// the previous call.
func (h *Host) Partition(from, to []netip.Addr) error {
	err := h.Do(func() error {
		c, err := nftables.New()
		if err != nil {
			return err
		}
		table := c.AddTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: "cut"})
		c.DelTable(table) // clear old rules; AddTable above ensures that the table exists
		if len(from)+len(to) > 0 {
			c.AddTable(table)
			drop(c, table, "in", nftables.ChainHookInput, sourceOffset, from)
			drop(c, table, "out", nftables.ChainHookOutput, destinationOffset, to)
		}
		return c.Flush()
	})
	if err != nil {
		return fmt.Errorf("cut %s: %w", h.Name, err)
	}
	return nil
}

func drop(c *nftables.Conn, table *nftables.Table, name string, hook *nftables.ChainHook, offset uint32, addresses []netip.Addr) {
	chain := c.AddChain(&nftables.Chain{Table: table, Name: name, Type: nftables.ChainTypeFilter, Hooknum: hook, Priority: nftables.ChainPriorityFilter})
	for _, a := range addresses {
		c.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: []expr.Any{
			&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: 4},
			&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: a.AsSlice()},
			&expr.Verdict{Kind: expr.VerdictDrop},
		}})
	}
}
