package proxy

import (
	"context"
	"errors"
	"net"
	"syscall"

	"github.com/pires/go-proxyproto"
	"github.com/pires/go-proxyproto/tlvparse"
)

// proxiedListener requires a PROXY protocol header from trusted proxies, and reads none from other peers. The header is
// never optional, because a client could then send its own through a load balancer that adds none.
type proxiedListener struct {
	net.Listener
	proxy *Proxy
}

// Accept does not wait for the header. The first use of the connection reads it.
func (l proxiedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil || !l.proxy.cfg.trusts(parseHop(c.RemoteAddr().String())) {
		return c, err
	}
	parsed := proxyproto.NewConn(c,
		proxyproto.WithPolicy(proxyproto.REQUIRE), proxyproto.SetReadHeaderTimeout(readHeaderTimeout))
	return &proxiedConn{parsed, c.(*net.TCPConn), l.proxy}, nil
}

// proxiedConn is a connection that starts with a PROXY protocol header. RemoteAddr returns the client in that header.
type proxiedConn struct {
	*proxyproto.Conn
	tcp   *net.TCPConn
	proxy *Proxy
}

func (c *proxiedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if errors.Is(err, proxyproto.ErrNoProxyProtocol) {
		c.proxy.missingHeaderLog.Do(func() {
			c.proxy.log.Warn("closed a connection without the header that ingress_proxy_protocol requires",
				"peer", c.tcp.RemoteAddr())
		})
	}
	return n, err
}

func (c *proxiedConn) SyscallConn() (syscall.RawConn, error) { return c.tcp.SyscallConn() }
func (c *proxiedConn) CloseWrite() error                     { return c.tcp.CloseWrite() }
func (c *proxiedConn) SetLinger(seconds int) error           { return c.tcp.SetLinger(seconds) }

// clientUsedTLS reports whether the header states that the load balancer has terminated TLS.
func (c *proxiedConn) clientUsedTLS() bool {
	fields, err := c.ProxyHeader().TLVs()
	ssl, found := tlvparse.FindSSL(fields)
	return err == nil && found && ssl.ClientSSL()
}

type proxiedConnKey struct{}

// withProxiedConn makes a proxiedConn available to the requests on it.
func withProxiedConn(ctx context.Context, c net.Conn) context.Context {
	if proxied, ok := unwrapConn(c).(*proxiedConn); ok {
		return context.WithValue(ctx, proxiedConnKey{}, proxied)
	}
	return ctx
}
