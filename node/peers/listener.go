package peers

import (
	"net"
	"sync"

	"muster/p2p/host"
)

// Listener returns the listener of a mesh protocol whose server accepts maxConns connections. A confined member can
// occupy only half of them.
func (p *Peers) Listener(protocol string, maxConns int) net.Listener {
	return fairListener{p.mesh.Listener(protocol), p.IsConfined, host.NewConcurrencyLimiter(maxConns/2, maxConns)}
}

type fairListener struct {
	net.Listener
	isConfined func(peer string) bool
	open       *host.ConcurrencyLimiter
}

func (l fairListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || !l.isConfined(c.RemoteAddr().String()) {
			return c, err
		}
		if peer := c.RemoteAddr().String(); l.open.TryAcquire(peer) {
			return &countedConn{c, sync.OnceFunc(func() { l.open.Release(peer) })}, nil
		}
		_ = c.Close() // the connection is being rejected
	}
}

type countedConn struct {
	net.Conn
	release func()
}

func (c *countedConn) Close() error {
	c.release()
	return c.Conn.Close()
}
