package extenderlink

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/node/frameworks/kubernetes/pki"
)

const handshakeTimeout = 10 * time.Second

// leaderWait is how long a request waits for a leader. It is shorter than the timeout of kube-scheduler, so that a
// request is not forwarded after kube-scheduler has abandoned it.
const leaderWait = 20 * time.Second

// Proxy forwards requests to the leader that connected last.
type Proxy struct {
	tls *tls.Config
	log *slog.Logger

	mu       sync.Mutex
	leader   *http.ClientConn // nil before the first connection
	replaced chan struct{}    // closed when leader changes
}

// NewProxy returns a Proxy that accepts only administrators of the cluster as the leader.
func NewProxy(ca *pki.CA, log *slog.Logger) (*Proxy, error) {
	config, err := ca.TLSConfig(pki.Identity{User: ServerName, Hosts: []string{ServerName}})
	if err != nil {
		return nil, err
	}
	config.VerifyConnection = func(s tls.ConnectionState) error {
		if subject := s.PeerCertificates[0].Subject; !slices.Contains(subject.Organization, pki.AdminGroup) {
			return fmt.Errorf("user %q is not in the group %s", subject.CommonName, pki.AdminGroup)
		}
		return nil
	}
	return &Proxy{tls: config, log: log, replaced: make(chan struct{})}, nil
}

// Handler returns a handler that forwards all requests to the leader.
func (p *Proxy) Handler() http.Handler {
	return &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: "leader"}) },
		Transport: p, ErrorLog: slog.NewLogLogger(p.log.Handler(), slog.LevelWarn),
	}
}

// Run accepts the connections of leaders, and serves clients with a handler, until ctx is canceled. It closes both
// listeners.
func (p *Proxy) Run(ctx context.Context, leaders, clients net.Listener, handler http.Handler) error {
	defer p.setLeader(nil)
	server := http.Server{Handler: handler, ReadHeaderTimeout: handshakeTimeout}
	g, ctx := errgroup.WithContext(ctx)
	context.AfterFunc(ctx, func() {
		leaders.Close()
		server.Close()
	})
	g.Go(func() error { return server.Serve(clients) })
	g.Go(func() error {
		for {
			conn, err := leaders.Accept()
			if err != nil {
				return err
			}
			g.Go(func() error {
				if err := p.acceptLeader(ctx, tls.Server(conn, p.tls)); err != nil {
					p.log.Warn("rejected a connection to the extender proxy", "peer", conn.RemoteAddr(), "err", err)
					conn.Close()
				}
				return nil
			})
		}
	})
	return g.Wait()
}

func (p *Proxy) acceptLeader(ctx context.Context, conn *tls.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if err := conn.HandshakeContext(ctx); err != nil {
		return err
	}
	transport := http.Transport{
		Protocols: http2Only(), HTTP2: keepalive,
		DialContext: func(context.Context, string, string) (net.Conn, error) { return opaqueConn{conn}, nil },
	}
	leader, err := transport.NewClientConn(ctx, "http", "leader:80")
	if err != nil {
		return err
	}
	p.setLeader(leader)
	p.log.Info("the leader has connected", "peer", conn.RemoteAddr())
	return nil
}

func (p *Proxy) setLeader(leader *http.ClientConn) {
	p.mu.Lock()
	previous := p.leader
	close(p.replaced)
	p.leader, p.replaced = leader, make(chan struct{})
	p.mu.Unlock()
	if previous != nil {
		previous.Close()
	}
}

// RoundTrip sends a request to the leader. If none is connected, it waits for one.
func (p *Proxy) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithTimeout(r.Context(), leaderWait)
	defer cancel()
	for {
		p.mu.Lock()
		leader, replaced := p.leader, p.replaced
		p.mu.Unlock()
		if leader != nil && leader.Err() == nil {
			return leader.RoundTrip(r)
		}
		select {
		case <-replaced:
		case <-ctx.Done():
			return nil, fmt.Errorf("muster's leader has not connected: %w", context.Cause(ctx))
		}
	}
}
