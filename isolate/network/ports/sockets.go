package ports

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// States is a set of TCP states.
type States uint32

// The sets of states that Sockets can list.
const (
	Listener States = 1 << netlink.TCP_LISTEN
	// Connected holds the states in which the local end can still send.
	Connected States = 1<<netlink.TCP_ESTABLISHED | 1<<netlink.TCP_CLOSE_WAIT
	AnyState  States = 1<<(netlink.TCP_CLOSING+1) - 1
)

// Socket describes a TCP socket. The counters and times are valid only for a connection.
type Socket struct {
	State         States
	Local, Remote netip.AddrPort

	Sent, Received           uint64 // bytes; Sent counts only those that the peer has acknowledged
	Unread, Unacknowledged   uint32 // bytes in the kernel's queues
	SinceSent, SinceReceived time.Duration
}

// Sockets lists the TCP sockets in the calling thread's network namespace that are in one of the given states.
func Sockets(states States) (out []Socket, err error) {
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		messages, err := dump(family, states)
		if err != nil {
			return nil, fmt.Errorf("list sockets: %w", err)
		}
		for _, m := range messages {
			s, err := parseSocket(m)
			if err != nil {
				return nil, fmt.Errorf("list sockets: %w", err)
			}
			out = append(out, s)
		}
	}
	return out, nil
}

// Offsets in struct tcp_info, from Linux's linux/tcp.h.
const (
	lastDataSent     = 44
	lastDataReceived = 52
	bytesAcked       = 120
	bytesReceived    = 128
)

// parseSocket parses an inet_diag_msg and its tcp_info attribute.
func parseSocket(m []byte) (Socket, error) {
	if len(m) < responseSize {
		return Socket{}, errShort
	}
	endpoint := func(address, port []byte) netip.AddrPort {
		ip := netip.AddrFrom16([16]byte(address)).Unmap()
		if m[0] == unix.AF_INET {
			ip = netip.AddrFrom4([4]byte(address))
		}
		return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(port))
	}
	native := binary.NativeEndian
	s := Socket{
		State: 1 << m[1], Local: endpoint(m[8:], m[4:]), Remote: endpoint(m[24:], m[6:]),
		Unread: native.Uint32(m[56:]), Unacknowledged: native.Uint32(m[60:]),
	}
	attributes, err := nl.ParseRouteAttr(m[responseSize:])
	for _, a := range attributes {
		if info := a.Value; a.Attr.Type == netlink.INET_DIAG_INFO && len(info) >= bytesReceived+8 {
			s.Sent, s.Received = native.Uint64(info[bytesAcked:]), native.Uint64(info[bytesReceived:])
			s.SinceSent = time.Duration(native.Uint32(info[lastDataSent:])) * time.Millisecond
			s.SinceReceived = time.Duration(native.Uint32(info[lastDataReceived:])) * time.Millisecond
		}
	}
	return s, err
}
