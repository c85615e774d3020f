package proxydial

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"sync"
	"syscall"
	"time"
)

// headStart is the time that a direct connection gets before the proxy is tried too.
const headStart = 500 * time.Millisecond

// Dialer connects to servers that speak first, as libp2p listeners do.
type Dialer struct {
	Direct *net.Dialer
	// Proxy returns the proxy for an https URL, or nil if there is none.
	Proxy func(*url.URL) (*url.URL, error)
	// Report is called with the outcome of each completed attempt through the proxy. It may be nil.
	Report func(error)
}

// DialContext connects to address directly or, if that fails or takes too long, through the proxy.
func (d Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	proxy, proxyErr := d.Proxy(&url.URL{Scheme: "https", Host: address})
	if proxy == nil {
		conn, err := d.Direct.DialContext(ctx, network, address)
		if err != nil {
			return nil, errors.Join(err, proxyErr)
		}
		return conn, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	proxyPending, proxyDone := context.WithCancel(ctx)
	defer proxyDone()
	throughProxy := sync.OnceValues(func() (net.Conn, error) {
		defer proxyDone()
		conn, err := d.tryProxy(ctx, proxy, address)
		if err == nil {
			cancel()
		}
		return conn, err
	})
	defer time.AfterFunc(headStart, func() { _, _ = throughProxy() }).Stop() // the result is read below

	direct, err := d.Direct.DialContext(ctx, network, address)
	// An open connection proves nothing yet: filtering firewalls accept it, and then wait for HTTP or TLS.
	if err == nil && awaitData(proxyPending, direct) {
		cancel()
	}
	proxied, proxyErr := throughProxy()
	switch {
	case proxyErr == nil && err == nil:
		direct.Close()
		return proxied, nil
	case proxyErr == nil:
		return proxied, nil
	case err == nil:
		return direct, nil
	}
	return nil, errors.Join(err, proxyErr)
}

func (d Dialer) tryProxy(ctx context.Context, proxy *url.URL, address string) (net.Conn, error) {
	conn, err := connect(ctx, d.Direct, proxy, address)
	if err != nil {
		err = fmt.Errorf("connect to %s through the proxy %s: %w", address, proxy.Host, err)
	}
	if d.Report != nil && (err == nil || ctx.Err() == nil) {
		d.Report(err)
	}
	return conn, err
}

// awaitData reports whether data arrives on a TCP connection before ctx ends. It leaves the data unread.
func awaitData(ctx context.Context, conn net.Conn) bool {
	raw, err := conn.(syscall.Conn).SyscallConn()
	if err != nil {
		return false
	}
	var received int
	err = interruptible(ctx, conn, func() error {
		return raw.Read(func(fd uintptr) bool {
			n, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
			received = n
			return err != syscall.EAGAIN
		})
	})
	return err == nil && received > 0
}

// interruptible runs I/O on conn until ctx ends, and leaves conn usable.
func interruptible(ctx context.Context, conn net.Conn, do func() error) error {
	interrupted := make(chan error, 1)
	stop := context.AfterFunc(ctx, func() { interrupted <- conn.SetDeadline(time.Unix(1, 0)) })
	err := do()
	if stop() {
		return err
	}
	return errors.Join(err, <-interrupted, conn.SetDeadline(time.Time{}))
}
