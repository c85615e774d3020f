package conntrack

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// AnyProtocol selects the flows of all IP protocols.
const AnyProtocol = 0

// Flow is a tracked connection. Its ports are zero if its protocol has none.
type Flow struct {
	Protocol    uint8
	Client      netip.AddrPort
	Destination netip.AddrPort // the address that the client has dialed
	Server      netip.AddrPort // Destination after translation
}

// Each calls visit for each IPv4 flow of a protocol.
func Each(protocol uint8, visit func(Flow)) error {
	return dump(unix.AF_INET, protocol, func(f Flow, _ []byte) { visit(f) })
}

// Delete deletes the IPv4 flows of a protocol for which match returns true. After an error, it still deletes those that
// it can.
func Delete(protocol uint8, match func(Flow) bool) error {
	return DeleteIn(unix.AF_INET, protocol, match)
}

// DeleteIn is like Delete for the address family AF_INET or AF_INET6.
func DeleteIn(family, protocol uint8, match func(Flow) bool) error {
	var matched [][]byte
	dumpErr := dump(family, protocol, func(f Flow, attributes []byte) {
		if match(f) {
			matched = append(matched, slices.Clone(attributes))
		}
	})
	var deleteErr error
	for _, attributes := range matched {
		request := newRequest(family, nl.IPCTNL_MSG_CT_DELETE, unix.NLM_F_ACK)
		request.AddRawData(attributes) // include the flow's zone and ID
		if _, err := request.Execute(unix.NETLINK_NETFILTER, 0); err != nil && !errors.Is(err, unix.ENOENT) {
			deleteErr = fmt.Errorf("delete a tracked flow: %w", err)
		}
	}
	return errors.Join(dumpErr, deleteErr)
}

func newRequest(family uint8, operation, flags int) *nl.NetlinkRequest {
	request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_CTNETLINK<<8|operation, flags)
	request.AddData(&nl.Nfgenmsg{NfgenFamily: family, Version: unix.NFNETLINK_V0})
	return request
}

// Filters exist since Linux 5.8: net/netfilter/nf_conntrack_netlink.c, ctnetlink_alloc_filter.
const (
	ctaFilter          = 25
	ctaFilterOrigFlags = 1
	filterByProtocol   = 1 << 3
)

func dump(family, protocol uint8, visit func(f Flow, attributes []byte)) error {
	request := newRequest(family, nl.IPCTNL_MSG_CT_GET, unix.NLM_F_DUMP)
	if protocol != AnyProtocol {
		tuple := nl.NewRtAttr(nl.CTA_TUPLE_ORIG|unix.NLA_F_NESTED, nil)
		tuple.AddRtAttr(nl.CTA_TUPLE_PROTO|unix.NLA_F_NESTED, nil).AddRtAttr(nl.CTA_PROTO_NUM, []byte{protocol})
		filter := nl.NewRtAttr(ctaFilter|unix.NLA_F_NESTED, nil)
		filter.AddRtAttr(ctaFilterOrigFlags, nl.Uint32Attr(filterByProtocol))
		request.AddData(tuple)
		request.AddData(filter)
	}
	var decodeErr error
	err := request.ExecuteIter(unix.NETLINK_NETFILTER, 0, func(message []byte) bool {
		attributes := message[min(nl.SizeofNfgenmsg, len(message)):]
		if f, err := decodeFlow(attributes); err != nil {
			decodeErr = err
		} else if protocol == AnyProtocol || f.Protocol == protocol { // a kernel without filters ignores them
			visit(f, attributes)
		}
		return true
	})
	if err = errors.Join(err, decodeErr); err != nil {
		return fmt.Errorf("list tracked flows: %w", err)
	}
	return nil
}

func decodeFlow(attributes []byte) (Flow, error) {
	d, err := netlink.NewAttributeDecoder(attributes)
	if err != nil {
		return Flow{}, err
	}
	d.ByteOrder = binary.BigEndian
	var original, reply tuple
	for d.Next() {
		switch d.Type() {
		case nl.CTA_TUPLE_ORIG:
			d.Nested(original.decode)
		case nl.CTA_TUPLE_REPLY:
			d.Nested(reply.decode)
		}
	}
	if d.Err() == nil && !original.from.IsValid() { // a deletion without a tuple would flush the whole table
		return Flow{}, errors.New("a flow has no source address")
	}
	return Flow{
		Protocol: original.protocol, Client: netip.AddrPortFrom(original.from, original.fromPort),
		Destination: netip.AddrPortFrom(original.to, original.toPort), Server: netip.AddrPortFrom(reply.from, reply.fromPort),
	}, d.Err()
}

// tuple is one direction of a flow.
type tuple struct {
	protocol         uint8
	from, to         netip.Addr
	fromPort, toPort uint16
}

func (t *tuple) decode(d *netlink.AttributeDecoder) error {
	for d.Next() {
		switch d.Type() {
		case nl.CTA_TUPLE_IP:
			d.Nested(t.decodeAddresses)
		case nl.CTA_TUPLE_PROTO:
			d.Nested(t.decodePorts)
		}
	}
	return nil
}

func (t *tuple) decodeAddresses(d *netlink.AttributeDecoder) error {
	for d.Next() {
		switch d.Type() {
		case nl.CTA_IP_V4_SRC, nl.CTA_IP_V6_SRC:
			d.Do(t.from.UnmarshalBinary)
		case nl.CTA_IP_V4_DST, nl.CTA_IP_V6_DST:
			d.Do(t.to.UnmarshalBinary)
		}
	}
	return nil
}

func (t *tuple) decodePorts(d *netlink.AttributeDecoder) error {
	for d.Next() {
		switch d.Type() {
		case nl.CTA_PROTO_NUM:
			t.protocol = d.Uint8()
		case nl.CTA_PROTO_SRC_PORT:
			t.fromPort = d.Uint16()
		case nl.CTA_PROTO_DST_PORT:
			t.toPort = d.Uint16()
		}
	}
	return nil
}
