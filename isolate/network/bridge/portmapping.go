package bridge

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Two adjacent 32-bit nftables registers hold a protocol and a port, or an address and a port. Both are part of the
// 128-bit register 1.
const (
	first  = unix.NFT_REG32_00
	second = unix.NFT_REG32_01
)

func (b *Bridge) table() *nftables.Table {
	return &nftables.Table{Name: b.cfg.Name, Family: nftables.TableFamilyIPv4}
}

// portMap returns the nftables map from protocol and host port to container address and port.
func portMap(t *nftables.Table) *nftables.Set {
	key, _ := nftables.ConcatSetType(nftables.TypeInetProto, nftables.TypeInetService) // fails only for more than five parts
	data, _ := nftables.ConcatSetType(nftables.TypeIPAddr, nftables.TypeInetService)
	return &nftables.Set{Table: t, Name: "ports", IsMap: true, Concatenation: true, KeyType: key, DataType: data}
}

func number(protocol string) byte {
	if protocol == "udp" {
		return unix.IPPROTO_UDP
	}
	return unix.IPPROTO_TCP
}

func portKey(p Port) []byte {
	return []byte{number(p.Protocol), 0, 0, 0, byte(p.Host >> 8), byte(p.Host), 0, 0}
}

func elements(ports []Port, to netip.Addr) []nftables.SetElement {
	var out []nftables.SetElement
	for _, p := range ports {
		out = append(out, nftables.SetElement{
			Key: portKey(p), Val: append(to.AsSlice(), byte(p.Container>>8), byte(p.Container), 0, 0),
		})
	}
	return out
}

// ensureRules makes sure that the nftables table exists and maps the ports in add. Each process rewrites the whole
// table once, and again if something else has removed it.
func (b *Bridge) ensureRules(add []Port, to netip.Addr) error {
	c := &nftables.Conn{}
	if b.rulesWritten {
		t, err := c.ListTableOfFamily(b.cfg.Name, nftables.TableFamilyIPv4)
		b.rulesWritten = err == nil && t != nil
	}
	t := b.table()
	var err error
	if b.rulesWritten {
		if len(add) == 0 {
			return nil
		}
		err = c.SetAddElements(portMap(t), elements(add, to))
	} else {
		err = b.writeTable(c, t)
	}
	if err == nil {
		err = c.Flush()
	}
	if err != nil {
		return fmt.Errorf("nftables table %s: %w", b.cfg.Name, err)
	}
	b.rulesWritten = true
	return nil
}

// deleteTable removes the nftables table.
func (b *Bridge) deleteTable() error {
	c := &nftables.Conn{}
	t := b.table()
	c.AddTable(t)
	c.DelTable(t)
	if err := c.Flush(); err != nil {
		return fmt.Errorf("remove nftables table %s: %w", b.cfg.Name, err)
	}
	return nil
}

// unmapPorts removes the port mappings of a lease.
func (b *Bridge) unmapPorts(l Lease) error {
	var failed error
	for _, e := range elements(l.Ports, l.Address.Addr()) {
		// Use one transaction per element, so that a missing element does not prevent deleting the others.
		c := &nftables.Conn{}
		err := c.SetDeleteElements(portMap(b.table()), []nftables.SetElement{e})
		if err == nil {
			err = c.Flush()
		}
		if err != nil && !errors.Is(err, unix.ENOENT) {
			failed = errors.Join(failed, fmt.Errorf("remove the container's port mapping: %w", err))
		}
	}
	return errors.Join(failed, deleteUDPFlows(l))
}

// toThisHost matches packets addressed to any address of the host.
func toThisHost() []expr.Any {
	return []expr.Any{
		&expr.Fib{Register: 1, FlagDADDR: true, ResultADDRTYPE: true},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binary.NativeEndian.AppendUint32(nil, unix.RTN_LOCAL)},
	}
}

// dnatByPortMap looks up a packet's protocol and port in set, and rewrites its destination to the result.
func dnatByPortMap(set *nftables.Set) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: first},
		&expr.Payload{DestRegister: second, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2},
		&expr.Lookup{SourceRegister: first, DestRegister: first, IsDestRegSet: true, SetName: set.Name, SetID: set.ID},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: first, RegProtoMin: second},
	}
}

// deleteUDPFlows deletes the conntrack entries of a lease's UDP host ports, after they were mapped or unmapped. NAT
// rules apply only to a flow's first packet, and the entry lasts for as long as the client keeps sending.
func deleteUDPFlows(l Lease) error {
	for _, p := range l.Ports {
		if p.Protocol != "udp" {
			continue
		}
		filter := &netlink.ConntrackFilter{}
		err := filter.AddProtocol(unix.IPPROTO_UDP)
		if err == nil {
			err = filter.AddPort(netlink.ConntrackOrigDstPort, p.Host)
		}
		if err == nil {
			_, err = netlink.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET, filter)
		}
		if err != nil {
			return fmt.Errorf("delete conntrack entries of port %s: %w", p, err)
		}
	}
	return nil
}
