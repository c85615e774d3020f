package host

import (
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/net/http/httpproxy"
	"golang.org/x/sys/unix"

	"muster/p2p/host/proxydial"
)

// segment is the TCP maximum segment size, in bytes. It is the size that Linux falls back to when it suspects a path of
// dropping large packets (tcp_base_mss). Tunnels and cheap links often do so silently. Heartbeats would then get through
// while larger transfers hang.
const segment = 1024

// newDialer returns the dialer for TCP connections. It limits the segment size, and falls back to the proxy in
// HTTPS_PROXY.
func newDialer(onProxy func(error)) tcp.DialerForAddr {
	direct := &net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		var err error
		fault := c.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, segment) })
		return errors.Join(fault, err)
	}}
	dialer := proxydial.Dialer{Direct: direct, Proxy: httpproxy.FromEnvironment().ProxyFunc(), Report: onProxy}
	return func(ma.Multiaddr) (tcp.ContextDialer, error) { return dialer, nil }
}

// logProxyFailure logs the proxy's errors while this node is cut off. At other times they are expected, because most
// proxies allow only some of the members' addresses.
func (h *Host) logProxyFailure(err error) {
	if err != nil && !h.AnyConnected() && h.proxyLog.Allow(h.id.Peer, time.Now()) {
		h.log.Warn("failed to reach a member through the HTTP proxy", "err", err)
	}
}
