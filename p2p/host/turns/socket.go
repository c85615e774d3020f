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

// Security wraps a security transport to limit the unsent data in each socket to 8 KB. This has nothing to do with
// security, but the security handshake is the only place where libp2p exposes accepted sockets.
type Security struct{ sec.SecureTransport }

// SecureInbound secures an incoming connection.
func (s Security) SecureInbound(ctx context.Context, c net.Conn, p peer.ID) (sec.SecureConn, error) {
	return s.SecureTransport.SecureInbound(ctx, shortQueue(c), p)
}

// SecureOutbound secures an outgoing connection.
func (s Security) SecureOutbound(ctx context.Context, c net.Conn, p peer.ID) (sec.SecureConn, error) {
	return s.SecureTransport.SecureOutbound(ctx, shortQueue(c), p)
}

// shortQueue sets TCP_NOTSENT_LOWAT on a TCP socket. It returns other connections, such as relayed streams, unchanged.
func shortQueue(c net.Conn) net.Conn {
	tcp, ok := c.(syscall.Conn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	fault := raw.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, shortTurn)
	})
	if errors.Join(fault, err) != nil {
		return c
	}
	return socket{c, raw}
}

// socket is a TCP connection that sends each large write with MSG_EOR, which makes the kernel start a new buffer
// afterwards. The kernel enforces TCP_NOTSENT_LOWAT only when it starts a buffer, so up to 64 KB could otherwise queue
// up. Small writes may still share a packet.
type socket struct {
	net.Conn
	raw syscall.RawConn
}

func (s socket) Write(b []byte) (n int, err error) {
	if len(b) < shortTurn/4 {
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
