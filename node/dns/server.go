package dns

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"
)

const port = 53

var (
	// defaultAddress is a loopback address that no common resolver uses.
	defaultAddress = netip.AddrFrom4([4]byte{127, 0, 0, 153})
	localhost      = netip.AddrFrom4([4]byte{127, 0, 0, 1})
)

// Config configures where a Server listens.
type Config struct {
	Address    netip.Addr // listen address on this machine
	Explicit   bool       // the operator set Address; if false, a local resolver takes priority
	ResolvConf string     // the machine's resolv.conf
	// LegacyResolvConf is the resolv.conf that earlier releases gave to tasks. It lists muster's own address, followed
	// by a copy of ResolvConf.
	LegacyResolvConf string
}

// addresses returns the address that tasks are given, and optionally a second one for the machine's own programs and
// for tasks that an earlier release started.
func (c Config) addresses() (primary, secondary netip.Addr) {
	legacy := nameServers(c.LegacyResolvConf)
	// If the machine's resolv.conf already listed the address while muster was listening on it, the operator has
	// pointed the machine at muster. The address then does not belong to another resolver.
	pointsAtUs := len(legacy) > 0 && legacy[0] == c.Address && slices.Contains(legacy[1:], c.Address)
	switch {
	case c.Explicit:
		return c.Address, netip.Addr{}
	case slices.Contains(nameServers(c.ResolvConf), c.Address) && !pointsAtUs:
		return defaultAddress, netip.Addr{}
	case c.Address == localhost:
		// Give tasks another address, because a resolver may bind localhost later, while the tasks are still running.
		return defaultAddress, localhost
	}
	return c.Address, netip.Addr{}
}

// Server answers queries for the zone, and forwards others to the machine's name servers.
type Server struct {
	address    netip.Addr // name server address for tasks in the host network
	resolvConf string
	resolver   atomic.Pointer[Resolver]
	forwarder  *forwarder
	log        *slog.Logger

	mu       sync.Mutex
	open     map[netip.Addr][]*dns.Server
	udpOnly  []netip.Addr // addresses whose TCP port is opened after the local resolver starts
	tcpTried time.Time
	closed   bool
}

// NewServer returns a server that is listening. It answers SERVFAIL for the zone until it has a resolver.
func NewServer(cfg Config, log *slog.Logger) (*Server, error) {
	primary, secondary := cfg.addresses()
	s := &Server{address: primary, resolvConf: cfg.ResolvConf, log: log, open: map[netip.Addr][]*dns.Server{}}
	s.forwarder = newForwarder(s.upstreams, log)
	if secondary.IsValid() {
		if err := s.listen(secondary); err != nil {
			log.Info("DNS is not served on an optional address", "address", secondary, "err", err)
		}
	} else if primary != cfg.Address {
		log.Info("not serving DNS on an address that resolv.conf lists as a resolver; set dns to that address if muster should serve it",
			"address", cfg.Address, "dns", primary)
	}
	if err := s.listen(primary); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.retryTCP()
	if len(s.upstreams()) == 0 {
		log.Warn("no name server to forward to: tasks cannot resolve names outside .mesos", "file", cfg.ResolvConf)
	}
	return s, nil
}

// Answer makes the server use r for the names in the zone.
func (s *Server) Answer(r *Resolver) { s.resolver.Store(r) }

// For starts listening on a bridge's gateway address and returns that address, at which the bridged containers reach
// the server. If gateway is not valid, For returns the address for tasks in the host's network. The result is the zero
// address if s is nil or cannot listen.
func (s *Server) For(gateway netip.Addr) netip.Addr {
	if s == nil {
		return netip.Addr{}
	}
	if !gateway.IsValid() {
		return s.address
	}
	if err := s.listen(gateway); err != nil {
		s.log.Warn("bridged containers cannot resolve .mesos names", "gateway", gateway, "err", err)
		return netip.Addr{}
	}
	return gateway
}

// Forwarding returns the number of upstream name servers, and whether all of them failed to respond to the last query.
func (s *Server) Forwarding() (servers int, failing bool) {
	return len(s.upstreams()), s.forwarder.isFailing()
}

// upstreams returns the machine's name servers other than this one. The file may change while the daemon runs.
func (s *Server) upstreams() []netip.Addr {
	servers := nameServers(s.resolvConf)
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(servers, func(a netip.Addr) bool { return s.open[a] != nil })
}

// listen starts serving on an address, which need not be assigned to the machine yet. It is idempotent.
//
// A resolver on localhost may bind all addresses, as dnsmasq does by default. The kernel allows that next to a UDP
// socket that has SO_REUSEADDR, but not next to a TCP listener. The TCP port is therefore opened only after that
// resolver has started.
func (s *Server) listen(at netip.Addr) error {
	shared := at != localhost && slices.ContainsFunc(s.upstreams(), func(a netip.Addr) bool {
		return a == localhost || a == netip.IPv6Loopback()
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.open[at] != nil {
		return nil
	}
	address := netip.AddrPortFrom(at, port).String()
	packets, err := listenConfig(shared).ListenPacket(context.Background(), "udp", address)
	if err != nil {
		return fmt.Errorf("dns: %w", err)
	}
	if shared {
		s.udpOnly, s.tcpTried = append(s.udpOnly, at), time.Time{}
	} else if err := s.listenTCP(at); err != nil {
		return errors.Join(err, packets.Close())
	}
	// Use a long read timeout, because a read that times out only wakes the daemon needlessly.
	const never = 24 * time.Hour
	s.serve(at, &dns.Server{PacketConn: packets, ReadTimeout: never, UDPSize: maxQuerySize})
	return nil
}

// listenTCP starts serving TCP on an address. The caller must hold s.mu.
func (s *Server) listenTCP(at netip.Addr) error {
	streams, err := listenConfig(false).Listen(context.Background(), "tcp", netip.AddrPortFrom(at, port).String())
	if err != nil {
		return fmt.Errorf("dns: %w", err)
	}
	s.serve(at, &dns.Server{Listener: streams})
	return nil
}

// retryTCP opens the TCP ports that listen has deferred, if the machine's resolver has started. Calling it for every
// query is early enough, because clients use TCP only after a truncated response over UDP.
func (s *Server) retryTCP() {
	s.mu.Lock()
	due := len(s.udpOnly) > 0 && time.Since(s.tcpTried) >= time.Second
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
		if err := s.listenTCP(at); err != nil {
			s.log.Warn("DNS is served over UDP only: the machine's resolver listens on all addresses", "err", err)
		}
	}
	s.udpOnly = nil
}

func listenConfig(reuse bool) *net.ListenConfig {
	return &net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		var err error
		controlErr := c.Control(func(fd uintptr) {
			if err = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_FREEBIND, 1); err == nil && reuse {
				err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
			}
		})
		return errors.Join(controlErr, err)
	}}
}

// serve starts a DNS server, which runs until Close is called. The caller must hold s.mu.
func (s *Server) serve(at netip.Addr, server *dns.Server) {
	started, stopped := make(chan struct{}), make(chan struct{})
	server.Handler, server.NotifyStartedFunc = s, func() { close(started) }
	go func() {
		defer close(stopped)
		if err := server.ActivateAndServe(); err != nil {
			s.log.Warn("DNS server stopped", "address", at, "err", err)
		}
	}()
	select {
	case <-started:
		s.open[at] = append(s.open[at], server)
	case <-stopped:
	}
}

// Close stops listening permanently.
func (s *Server) Close() (err error) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	var all []*dns.Server
	if !s.closed {
		for _, servers := range s.open {
			all = append(all, servers...)
		}
	}
	s.closed, s.udpOnly = true, nil
	// Unlock first, because Shutdown waits for handlers that acquire the lock.
	s.mu.Unlock()
	for _, server := range all {
		err = errors.Join(err, server.Shutdown())
	}
	return err
}
