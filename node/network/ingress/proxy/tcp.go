package proxy

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// tcpConn is a *net.TCPConn or a *proxiedConn.
type tcpConn interface {
	net.Conn
	CloseWrite() error
	SetLinger(seconds int) error
}

// serveTCP forwards the connections of a plain TCP listener until the listener is closed.
func (p *Proxy) serveTCP(ctx context.Context, l net.Listener, port uint16) {
	for {
		client, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // such as too many open files
			p.logFailure(poolKey{listen: port}, err)
			time.Sleep(retryInterval)
			continue
		}
		p.open.Add(1)
		p.running.Go(func() {
			defer p.open.Add(-1)
			p.forwardTCP(ctx, client.(tcpConn), poolKey{listen: port})
		})
	}
}

func (p *Proxy) forwardTCP(ctx context.Context, client tcpConn, key poolKey) {
	defer client.Close()
	pool := p.table.Load().pools[key]
	if pool == nil || !pool.AdmitsAddress(parseHop(client.RemoteAddr().String())) {
		return
	}

	var conn net.Conn
	err := p.tryBackends(ctx, key, preference{}, func(b *backend) (retry bool, err error) {
		conn, err = dial(ctx, &net.Dialer{Timeout: dialTimeout}, b.address)
		return true, err
	})
	if err != nil {
		p.logFailure(key, err)
		return
	}
	server := conn.(*net.TCPConn)
	defer server.Close()
	// Reset both connections after a failure, so that neither peer mistakes it for the end of the data.
	abort := func() {
		for _, c := range []tcpConn{client, server} {
			_, _ = c.SetLinger(0), c.Close() // these fail only if the connection is already closed
		}
	}
	defer context.AfterFunc(ctx, abort)()
	relay := func(to, from tcpConn) {
		if _, err := io.Copy(to, from); err != nil || to.CloseWrite() != nil {
			abort()
		}
	}
	var upstream sync.WaitGroup
	upstream.Go(func() { relay(server, client) })
	relay(client, server)
	upstream.Wait()
}
