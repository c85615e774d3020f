package turns

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"syscall"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"golang.org/x/sys/unix"
)

// Security is what secures connections, over sockets that take no more than a turn's bytes ahead of the line.
// It is the one place where libp2p shows the sockets that it accepts.
type Security struct{ sec.SecureTransport }

// SecureInbound secures a connection that a peer has made.
func (s Security) SecureInbound(ctx context.Context, c net.Conn, p peer.ID) (sec.SecureConn, error) {
	return s.SecureTransport.SecureInbound(ctx, shortQueue(c), p)
}

// SecureOutbound secures a connection that this node has made.
func (s Security) SecureOutbound(ctx context.Context, c net.Conn, p peer.ID) (sec.SecureConn, error) {
	return s.SecureTransport.SecureOutbound(ctx, shortQueue(c), p)
}

// shortQueue leaves what is no TCP socket as it is, such as a stream through a relay.
func shortQueue(c net.Conn) net.Conn {
	tcp, ok := c.(syscall.Conn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	fault := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, turn) })
	if errors.Join(fault, err) != nil {
		return c
	}
	return socket{c, raw}
}

// socket ends a record with each large write. The kernel looks at TCP_NOTSENT_LOWAT only when it begins a new
// buffer, and would first fill the last one up to 64 KB. Small writes may still share a packet.
type socket struct {
	net.Conn
	raw syscall.RawConn
}

func (s socket) Write(b []byte) (n int, err error) {
	if len(b) < turn/4 {
		return s.Conn.Write(b)
	}
	fault := s.raw.Write(func(fd uintptr) (done bool) {
		for n < len(b) && (err == nil || errors.Is(err, unix.EINTR)) {
			var m int
			m, err = unix.SendmsgN(int(fd), b[n:], nil, nil, unix.MSG_EOR|unix.MSG_NOSIGNAL)
			n += max(0, m)
		}
		if errors.Is(err, unix.EAGAIN) {
			err = nil
			return false
		}
		return true
	})
	return n, cmp.Or(fault, os.NewSyscallError("sendmsg", err))
}
