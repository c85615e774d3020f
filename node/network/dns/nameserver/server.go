package nameserver

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"muster/node/netmap"
)

const tcpRetry = time.Second // minimum time between attempts to open the deferred TCP ports

// Server is the daemon's DNS server. It owns the listening sockets. It answers queries itself, except while it has
// delegated them to the muster-net process.
type Server struct {
	cfg        Config
	address    netip.Addr // name server address for tasks in the host's network
	handler    *handler
	log        *slog.Logger
	changed    chan struct{}        // signaled when a socket is opened; capacity 1
	launched   chan struct{}        // signaled when a container is given the server's address; capacity 1
	primeDelay func() time.Duration // may be nil

	mu        sync.Mutex
	sockets   sockets
	inherited sockets // sockets received from muster-net that this server has not put to use yet
	listeners listeners
	delegated bool         // the daemon does not read from the sockets, because muster-net does
	udpOnly   []netip.Addr // addresses whose TCP port is opened after the local resolver starts
	tcpTried  time.Time
	shared    *sharedPort // nil before SharePort
	closed    bool
}

// NewServer returns a listening DNS server. If muster-net is running, the server reuses muster-net's sockets and lets
// muster-net keep answering. Otherwise the server answers queries itself, with SERVFAIL for .mesos names until
// SetRecords is called.
func NewServer(cfg Config, log *slog.Logger) (*Server, error) {
	s := &Server{
		cfg: cfg, handler: newHandler(cfg.Dir, log), log: log, sockets: sockets{},
		changed: make(chan struct{}, 1), launched: make(chan struct{}, 1),
	}
	s.listeners = listeners{log: log, handler: dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		s.retryTCP()
		s.handler.ServeDNS(w, q)
	})}
	s.handler.sources.settings = settings{ResolvConf: cfg.ResolvConf, API: cfg.API}
	s.inherit()
	if s.wasShared() {
		if err := s.SharePort(); err != nil {
			log.Warn("failed to share port 53 with containers in the host network", "err", err)
		}
	}
	if err := s.openAddresses(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.retryTCP()
	if len(s.handler.upstreams()) == 0 {
		log.Warn("no name server to forward to: tasks cannot resolve external names", "file", cfg.ResolvConf)
	}
	return s, nil
}

// SetRecords makes the server use records for .mesos names. currentMap returns the node's network map, and is used only
// if the cluster network is on or shared. SetRecords must be called before Run.
func (s *Server) SetRecords(records Records, currentMap func() *netmap.Map) {
	s.handler.update(func(to *sources) {
		to.mesos = &mesosZone{live: records}
		if s.cfg.ClusterNetwork {
			to.currentMap, to.mesos.saved = currentMap, newSavedRecords(s.cfg.Dir, records.Snapshot, s.log)
		} else if s.cfg.SharesNetwork {
			to.sharedMap = currentMap
		}
	})
}

// SetFetch sets the functions that add entries to a partial network map, and keep them there. s may be nil.
func (s *Server) SetFetch(fetch FetchFunc, keep func(netmap.Key)) {
	if s != nil {
		s.handler.update(func(to *sources) { to.fetch, to.keep = fetch, keep })
	}
}

// AddressFor returns the name server address for a container that is starting. For a bridged container, pass the
// bridge's gateway address. The server then starts listening on the gateway and returns it. For a task in the host's
// network, pass an invalid address. The result is the zero address if s is nil or cannot listen.
func (s *Server) AddressFor(gateway netip.Addr) netip.Addr {
	if s == nil {
		return netip.Addr{}
	}
	signal(s.launched)
	if !gateway.IsValid() {
		return s.address
	}
	if err := s.listen(gateway); err != nil {
		s.log.Warn("bridged containers cannot resolve .mesos names", "gateway", gateway, "err", err)
		return netip.Addr{}
	}
	return gateway
}

// Address returns the name server address for tasks in the host's network, or the zero address if s is nil.
func (s *Server) Address() netip.Addr {
	if s == nil {
		return netip.Addr{}
	}
	return s.address
}

// ClusterDomain returns the DNS domain of service names, or "" if the server does not serve that domain. s may be nil.
func (s *Server) ClusterDomain() string {
	if s == nil || !s.cfg.ClusterNetwork && !s.cfg.SharesNetwork {
		return ""
	}
	return netmap.ServiceDomain
}

// IsServiceRemoved reports whether the network map shows that a service does not exist. s may be nil.
func (s *Server) IsServiceRemoved(id string) bool {
	if s == nil {
		return false
	}
	x := s.handler.indexOf(s.handler.currentSources())
	return x != nil && x.Local() != nil && x.Services[netmap.ServiceName(id)] == nil &&
		(x.Scope == nil || slices.Contains(x.Scope.Domains, netmap.ServiceName(path.Dir(id))))
}

// LocalHost returns this node's host name and machine address. The address is invalid if other nodes do not resolve the
// host name. s may be nil.
func (s *Server) LocalHost() (name string, address netip.Addr) {
	if s == nil {
		return "", netip.Addr{}
	}
	x := s.handler.indexOf(s.handler.currentSources())
	if x == nil || x.Local() == nil || !isResolvableHostname(x.Local().Hostname) {
		return "", netip.Addr{}
	}
	return x.Local().Hostname, x.Local().Machine
}

// Status describes a Server for diagnosis.
type Status struct {
	Upstreams       int  // number of name servers that queries are forwarded to
	UpstreamFailing bool // no upstream server responded to the last query
	Delegated       bool // muster-net answers the queries, so lookups do not depend on the daemon
}

// Status returns the server's present state.
func (s *Server) Status() Status {
	s.mu.Lock()
	delegated := s.delegated
	s.mu.Unlock()
	return Status{len(s.handler.upstreams()), s.handler.forwarder.isFailing(), delegated}
}

// listen starts serving on an address, which need not be assigned to the machine yet. It is idempotent.
//
// A resolver on localhost may bind all addresses, as dnsmasq does by default. The kernel allows that next to a UDP
// socket that has SO_REUSEADDR, but not next to a TCP listener. The TCP port is therefore opened only after that
// resolver has started.
func (s *Server) listen(at netip.Addr) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	udp, tcp := endpoint{Address: at}, endpoint{Address: at, TCP: true}
	if s.closed || s.sockets.has(udp) {
		return nil
	}
	if s.shared != nil {
		if err := s.open(udp, true); err != nil {
			return err
		}
		return s.share(at)
	}
	shared := at != localhost && slices.ContainsFunc(s.handler.upstreams(), func(a netip.Addr) bool {
		return a == localhost || a == netip.IPv6Loopback()
	})
	if err := s.open(udp, shared); err != nil {
		return err
	}
	if shared && !s.inherited.has(tcp) {
		s.udpOnly, s.tcpTried = append(s.udpOnly, at), time.Time{}
	} else if err := s.open(tcp, false); err != nil {
		err = errors.Join(err, unix.Close(s.sockets[udp]))
		delete(s.sockets, udp)
		return err
	}
	s.applySockets()
	return nil
}

// open adds a socket to the server. It reuses a socket inherited from muster-net if possible, and binds a new socket
// otherwise. The caller must hold s.mu.
func (s *Server) open(at endpoint, reuse bool) error {
	if !s.inherited.has(at) {
		return s.sockets.bind(at, reuse)
	}
	s.sockets[at] = s.inherited[at]
	delete(s.inherited, at)
	return nil
}

// applySockets starts serving the current set of sockets, either in the daemon or in muster-net. The caller must hold
// s.mu.
func (s *Server) applySockets() {
	s.handler.update(func(to *sources) { to.own = s.sockets.addresses() })
	if !s.delegated {
		s.listeners.serve(s.sockets)
	}
	signal(s.changed)
}

// retryTCP opens the TCP ports that were left closed until the machine's own resolver had started. It is called for
// every query. This is early enough, because clients use TCP only after a truncated UDP response.
func (s *Server) retryTCP() {
	s.mu.Lock()
	due := len(s.udpOnly) > 0 && time.Since(s.tcpTried) >= tcpRetry
	if due {
		s.tcpTried = time.Now()
	}
	s.mu.Unlock()
	if !due {
		return
	}
	resolver, err := net.DialTimeout("tcp", netip.AddrPortFrom(localhost, port).String(), 100*time.Millisecond)
	if err != nil {
		return // the machine's resolver has not started yet
	}
	_ = resolver.Close() // the connection was only a probe
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, at := range s.udpOnly {
		if err := s.open(endpoint{Address: at, TCP: true}, false); err != nil {
			s.log.Warn("DNS is served over UDP only: the machine's resolver listens on all addresses", "err", err)
		}
	}
	s.udpOnly = nil
	s.applySockets()
}

// Close stops listening permanently. muster-net keeps the sockets that it has been given.
func (s *Server) Close() error {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	s.closed, s.udpOnly = true, nil
	s.listeners.serve(nil)
	err := errors.Join(s.sockets.close(), s.inherited.close())
	shared := s.shared
	s.shared = nil
	// Unlock first, because the handlers acquire the lock.
	s.mu.Unlock()
	s.listeners.running.Wait()
	return errors.Join(err, shared.close())
}
