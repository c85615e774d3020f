package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	dialTimeout = 5 * time.Second // for the TCP connection, and again for the TLS handshake
	// lastIPHeadStart is long enough for one lost SYN, so that the connections to a name stay with one machine.
	lastIPHeadStart = 1500 * time.Millisecond
)

// dialer connects to a host whose DNS name may have several addresses. Some of them may be switched off, or belong to
// another server by now, so an address counts only when its certificate has been verified.
type dialer struct {
	tls          *tls.Config // nil for the system's CAs
	lookup       func(ctx context.Context, network, host string) ([]netip.Addr, error)
	dialContext  func(ctx context.Context, network, address string) (net.Conn, error)
	sendProgress func(net.Conn) int64

	votersOnly sync.Map // the set of host:port addresses of requireVoter
	activity   sync.Map // by IP address and port, its *peerActivity

	mu   sync.Mutex
	last map[string]netip.Addr // by DNS name, the address of the latest connection
}

func newDialer(trust *tls.Config) *dialer {
	return &dialer{
		tls: trust, lookup: net.DefaultResolver.LookupNetIP, dialContext: new(net.Dialer).DialContext,
		sendProgress: sendProgress, last: map[string]netip.Addr{},
	}
}

// lastIP returns the address of the latest connection to a DNS name. It is invalid if there has been none.
func (d *dialer) lastIP(name string) netip.Addr {
	if d == nil { // the caller has supplied the transport
		return netip.Addr{}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.last[name]
}

func (d *dialer) dialPlain(ctx context.Context, _, hostPort string) (net.Conn, error) {
	return d.dial(ctx, hostPort, func(ctx context.Context, _, address string) (net.Conn, error) {
		return d.connectTCP(ctx, address, dialTimeout)
	})
}

func (d *dialer) dialTLS(ctx context.Context, _, hostPort string) (net.Conn, error) {
	_, votersOnly := d.votersOnly.Load(hostPort)
	return d.dial(ctx, hostPort, func(ctx context.Context, host, address string) (net.Conn, error) {
		conn, err := d.handshake(ctx, host, address)
		if err != nil {
			return nil, err
		}
		if err := checkVoter(conn.ConnectionState().PeerCertificates[0]); err != nil && votersOnly {
			_ = conn.Close() // nothing has been sent on it
			return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: conn.RemoteAddr(), Err: err}
		}
		return conn, nil
	})
}

// handshake connects to an address, and verifies that its certificate is valid for host.
func (d *dialer) handshake(ctx context.Context, host, address string) (*tls.Conn, error) {
	plain, err := d.connectTCP(ctx, address, dialTimeout)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{}
	if d.tls != nil {
		config = d.tls.Clone()
	}
	if config.ServerName == "" {
		config.ServerName = host
	}

	limited, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn := tls.Client(plain, config)
	if err := conn.HandshakeContext(limited); err != nil {
		_ = plain.Close() // the handshake's error is the one to report
		if errors.Is(err, context.DeadlineExceeded) {
			return nil, fmt.Errorf("no TLS handshake within %v", dialTimeout)
		}
		return nil, err
	}
	return conn, nil
}

// dial returns the first connection that connect makes to one of the host's addresses.
func (d *dialer) dial(
	ctx context.Context, hostPort string, connect func(ctx context.Context, host, address string) (net.Conn, error),
) (net.Conn, error) {
	host, port, err := net.SplitHostPort(hostPort)
	if err != nil || isIP(host) {
		return connect(ctx, host, hostPort)
	}
	ips, err := d.resolve(ctx, host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	headStart := stagger
	if i := slices.Index(ips, d.lastIP(host)); i >= 0 {
		ips[0], ips[i] = ips[i], ips[0]
		headStart = lastIPHeadStart
	}

	conns := make([]net.Conn, len(ips))
	winner, errs := race(ctx, len(ips), headStart, func(ctx context.Context, i int) (err error) {
		conns[i], err = connect(ctx, host, net.JoinHostPort(ips[i].Unmap().String(), port))
		return err
	})
	if winner < 0 {
		// The error of a server that has accepted the connection is more useful than that of an unreachable one.
		return nil, errs[max(0, slices.IndexFunc(errs, func(err error) bool { return !Untaken(err) }))]
	}
	for i, conn := range conns {
		if conn != nil && i != winner {
			_ = conn.Close() // nothing has been sent on it
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.last[host] = ips[winner]
	return conns[winner], nil
}

// resolve returns at least one address, or an error.
func (d *dialer) resolve(ctx context.Context, name string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return d.lookup(ctx, "ip", name)
}

func isIP(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}
