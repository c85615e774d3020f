package publish

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	dialTimeout  = 5 * time.Second
	dialAttempts = 3 // each attempt may reach a different instance
	acceptRetry  = 100 * time.Millisecond
)

// serveTCP forwards connections until the listener is closed. The connections are reset when ctx is done.
func (f *forwarder) serveTCP(ctx context.Context, l net.Listener, key socketKey) {
	for failing := false; ; {
		client, err := l.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err == nil:
			f.running.Go(func() { forwardTCP(ctx, client.(*net.TCPConn), f.targetOf(key)) })
		default: // such as too many open files
			if !failing {
				f.log.Warn("failed to accept a connection", "port", key.port, "err", err)
			}
			time.Sleep(acceptRetry)
		}
		failing = err != nil
	}
}

func forwardTCP(ctx context.Context, client *net.TCPConn, t target) {
	defer client.Close()
	server := dial(ctx, t, client.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap())
	if server == nil {
		reset(client)
		return
	}
	defer server.Close()
	// Reset both connections after a failure, so that neither peer mistakes it for the end of the data.
	abort := func() { reset(client); reset(server) }
	defer context.AfterFunc(ctx, abort)()
	header, err := t.proxyHeader(client.RemoteAddr(), client.LocalAddr())
	if len(header) > 0 {
		_, err = server.Write(header)
	}
	if err != nil {
		abort()
		return
	}
	relay := func(to, from *net.TCPConn) {
		if _, err := io.Copy(to, from); err != nil || to.CloseWrite() != nil {
			abort()
		}
	}
	var upstream sync.WaitGroup
	upstream.Go(func() { relay(server, client) })
	relay(client, server)
	upstream.Wait()
}

// dial connects to an instance. It returns nil if none accepts, which is normal while a service is down.
func dial(ctx context.Context, t target, client netip.Addr) *net.TCPConn {
	for _, a := range t.plan(client) {
		if conn, err := a.dialer().DialContext(ctx, "tcp", a.to.String()); err == nil {
			return conn.(*net.TCPConn)
		}
	}
	return nil
}

func reset(c *net.TCPConn) {
	_, _ = c.SetLinger(0), c.Close() // these fail only if the connection is already closed
}
