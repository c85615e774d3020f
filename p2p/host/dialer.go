package host

import (
	"errors"
	"net"
	"syscall"

	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/sys/unix"
)

// segment is the TCP maximum segment size, in bytes. With headers, it fits into IPv6's minimum MTU of 1,280 bytes.
// Tunnels and cheap links often silently drop full-size Ethernet packets. Heartbeats would then get through while
// larger transfers hang.
const segment = 1220

// smallPackets returns a dialer that sets the TCP maximum segment size to the constant segment.
func smallPackets(ma.Multiaddr) (tcp.ContextDialer, error) {
	return &net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		var err error
		fault := c.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, segment) })
		return errors.Join(fault, err)
	}}, nil
}
