package proxy

import (
	"context"
	"crypto/tls"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"muster/isolate/lib/backoff"
	"muster/node/network/ingress/accesslog"
	"muster/node/network/ingress/certs"
	"muster/node/network/ingress/login"
)

// Config configures a Proxy. The daemon passes it to the process as JSON.
type Config struct {
	MapDir    string     `json:"map_dir"` // holds the network map
	Dir       string     `json:"dir"`     // holds the certificates and the status
	Address   netip.Addr `json:"address"` // IP address on which all listeners are opened
	HTTPPort  uint16     `json:"http_port"`
	HTTPSPort uint16     `json:"https_port"`
	Reserved  []uint16   `json:"reserved,omitempty"` // ports that the daemon uses, on which routes may not listen

	TrustedProxies []netip.Prefix `json:"trusted_proxies,omitempty"` // may report a client's address and scheme
	ProxyProtocol  bool           `json:"proxy_protocol,omitempty"`  // trusted proxies must send a PROXY protocol header
}

const (
	readHeaderTimeout = 10 * time.Second // also limits the TLS handshake
	clientIdleTimeout = 3 * time.Minute
	maxHeaderBytes    = 64 << 10
	listenRetry       = time.Second // interval between attempts to open a port that is in use

	// idleGrace is how long a proxy that is shutting down keeps idle connections open. Closing a connection could race
	// with a new request on it. The delay lets active clients receive a response that tells them to reconnect.
	idleGrace = 5 * time.Second
	// drainTimeout is how long open requests and connections may continue after a new proxy process has taken over.
	drainTimeout = time.Minute
)

// Sockets opens listeners, which it may inherit from the previous proxy process. A companion.Process implements it.
type Sockets interface {
	Listen(network, address string) (net.Listener, error)
	Ready() error // tells the previous process to drain
}

// Proxy serves the routes of the network map.
type Proxy struct {
	cfg      Config
	sockets  Sockets
	log      *slog.Logger
	debugLog *log.Logger // receives net/http's error log, which is noisy because it reports every misbehaving client

	failureLog, missingHeaderLog rate.Sometimes

	accessLog *accesslog.Writer

	table        atomic.Pointer[table]
	certificates atomic.Pointer[certs.Set]
	logins       atomic.Pointer[loginState]
	selfSigned   func() (*tls.Certificate, error)
	limiters     rateLimiters
	passwords    *passwords
	isReadOnly   func(dir string) bool // replaced in tests

	server     *http.Server
	parking    *parkingLot
	tls        *tls.Config
	transports map[transportKey]transport
	buffers    bufferPool
	counter    *requestCounter

	open     atomic.Int64 // number of active connections and requests
	draining atomic.Bool
	running  sync.WaitGroup

	// Owned by Run.
	listeners map[uint16]net.Listener
	status    Status
}

// New returns a Proxy without routes.
func New(cfg Config, sockets Sockets, logger *slog.Logger) *Proxy {
	p := &Proxy{
		cfg: cfg, sockets: sockets, log: logger, debugLog: slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
		failureLog: rate.Sometimes{Interval: time.Second}, selfSigned: sync.OnceValues(certs.SelfSigned),
		transports: newTransports(dialBackend), listeners: map[uint16]net.Listener{}, limiters: newRateLimiters(),
		missingHeaderLog: rate.Sometimes{Interval: time.Hour}, // TCP health checks also send no header
	}
	p.accessLog = accesslog.NewWriter(accesslog.Dir(cfg.Dir), logger)
	p.counter = newRequestCounter()
	p.passwords = newPasswords()
	p.isReadOnly = isOnReadOnlyFileSystem
	p.table.Store(&table{})
	p.certificates.Store(&certs.Set{})
	p.logins.Store(newLoginState(login.State{}))
	p.tls = &tls.Config{NextProtos: []string{"h2", "http/1.1"}, GetCertificate: p.certificate}
	p.server = &http.Server{
		Handler: p, Protocols: &http.Protocols{}, ErrorLog: p.debugLog, ConnState: p.trackConnection,
		ReadHeaderTimeout: readHeaderTimeout, IdleTimeout: clientIdleTimeout, MaxHeaderBytes: maxHeaderBytes,
		ConnContext: withProxiedConn,
	}
	p.server.Protocols.SetHTTP1(true)
	p.server.Protocols.SetHTTP2(true)
	p.server.Protocols.SetUnencryptedHTTP2(true)
	p.parking = newParkingLot(p.server, &p.open)
	return p
}

func (p *Proxy) trackConnection(c net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		p.open.Add(1)
	case http.StateIdle:
		markIdle(c)
	case http.StateClosed, http.StateHijacked:
		p.open.Add(-1)
	}
}

// Run serves until ctx is done, and then drains its connections.
func (p *Proxy) Run(ctx context.Context) error {
	stopAccessLog := p.startAccessLog()
	defer stopAccessLog()

	// Use a separate context, because open connections and file watches must keep working while the proxy drains.
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	p.server.BaseContext = func(net.Listener) context.Context { return serving }
	defer func() {
		p.closeListeners()
		stop()
		p.server.Close()
		p.parking.close()
		p.running.Wait()
		for _, t := range p.transports {
			t.CloseIdleConnections()
		}
	}()
	files, err := p.watchFiles(serving)
	if err != nil {
		return err
	}
	update := func() { p.report(slices.Concat(p.updateListeners(serving), files.problems(), p.accessLog.Problems())) }
	update()
	if err := p.sockets.Ready(); err != nil {
		return err
	}
	p.startMetricsFeed(ctx, serving)
	for {
		var retry <-chan time.Time
		if len(p.status.Problems) > 0 {
			retry = time.After(listenRetry)
		}
		select {
		case <-ctx.Done():
			p.drain()
			return nil
		case <-files.changed:
		case <-p.accessLog.Degraded():
		case <-retry:
		}
		update()
	}
}

func (p *Proxy) closeListeners() {
	for _, l := range p.listeners {
		l.Close()
	}
	clear(p.listeners)
}

// drain stops accepting connections and waits for the open ones to finish.
func (p *Proxy) drain() {
	p.draining.Store(true)
	p.closeListeners()
	ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	// Shutdown closes idle connections. It fails only when the drain times out, and Run then closes the remaining
	// connections.
	defer time.AfterFunc(idleGrace, func() { _ = p.server.Shutdown(ctx) }).Stop()
	for backoff.Sleep(ctx, retryInterval) { // wait first, because a connection that was just accepted is not counted yet
		if p.open.Load() == 0 {
			return
		}
	}
}
