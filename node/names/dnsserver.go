package names

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"
)

const (
	ttl      = 5               // seconds; tasks move
	patience = 2 * time.Second // for one name server of the machine
	atOnce   = 256             // questions that wait for those
)

// Server answers questions about the zone, and has the machine's name servers answer others.
type Server struct {
	own      netip.Addr
	book     atomic.Pointer[Book]
	upstream func() []string // those name servers, as host:port
	log      *slog.Logger
	slots    chan struct{}

	mu   sync.Mutex
	open map[netip.AddrPort][]*dns.Server
	done bool
}

// port is where programs look for name servers.
const port = 53

// NewServer returns a server that listens at the machine's own address for it, and can
// answer what the machine's name servers know, which the file resolv.conf names.
func NewServer(own netip.Addr, resolv string, log *slog.Logger) (*Server, error) {
	s := &Server{own: own, log: log, slots: make(chan struct{}, atOnce), open: map[netip.AddrPort][]*dns.Server{}}
	s.upstream = func() []string { return upstream(resolv, own) }
	return s, s.Listen(netip.AddrPortFrom(own, port))
}

// Answer has it answer by a book.
func (s *Server) Answer(b *Book) { s.book.Store(b) }

// For returns the address at which containers find the server: those behind a gateway, or,
// without one, those in the machine's network. It is invalid if there is none.
func (s *Server) For(gateway netip.Addr) netip.Addr {
	if s == nil {
		return netip.Addr{}
	}
	if !gateway.IsValid() {
		return s.own
	}
	if err := s.Listen(netip.AddrPortFrom(gateway, port)); err != nil {
		s.log.Warn("containers with networks of their own do not find others by name", "gateway", gateway, "err", err)
		return netip.Addr{}
	}
	return gateway
}

// Listen has it answer at an address, which the machine need not have yet. Done again it
// changes nothing.
func (s *Server) Listen(at netip.AddrPort) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done || s.open[at] != nil {
		return nil
	}
	free := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		var err error
		return errors.Join(c.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_FREEBIND, 1) }), err)
	}}
	packets, err := free.ListenPacket(context.Background(), "udp", at.String())
	if err != nil {
		return fmt.Errorf("dns: %w", err)
	}
	streams, err := free.Listen(context.Background(), "tcp", at.String())
	if err != nil {
		return errors.Join(fmt.Errorf("dns: %w", err), packets.Close())
	}
	const never = 24 * time.Hour // a wait for packets that times out only wakes the daemon
	for _, one := range []*dns.Server{{PacketConn: packets, ReadTimeout: never}, {Listener: streams}} {
		ready := make(chan struct{})
		one.Handler, one.NotifyStartedFunc = s, func() { close(ready) }
		go func() {
			if err := one.ActivateAndServe(); err != nil {
				s.log.Warn("names are answered no more", "at", at, "err", err)
			}
		}()
		<-ready
		s.open[at] = append(s.open[at], one)
	}
	return nil
}

// Close ends all that listens, for good.
func (s *Server) Close() (err error) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.done = true
	for _, servers := range s.open {
		for _, one := range servers {
			err = errors.Join(err, one.Shutdown())
		}
	}
	clear(s.open)
	return err
}

// ServeDNS answers one message.
func (s *Server) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	var answer *dns.Msg
	switch {
	case len(q.Question) != 1 || q.Opcode != dns.OpcodeQuery:
		answer = new(dns.Msg).SetRcode(q, dns.RcodeNotImplemented)
	case dns.IsSubDomain(Zone, strings.ToLower(q.Question[0].Name)):
		answer = s.local(q)
	default:
		answer = s.ask(w.RemoteAddr().Network(), q)
	}
	size := dns.MaxMsgSize
	if w.RemoteAddr().Network() == "udp" {
		size = dns.MinMsgSize
		if e := q.IsEdns0(); e != nil {
			size = max(size, int(e.UDPSize()))
		}
	}
	answer.Truncate(size)
	_ = w.WriteMsg(answer) // who asked may have gone, and asks again
}

func (s *Server) records(ctx context.Context) (*Records, error) {
	if b := s.book.Load(); b != nil {
		return b.Records(ctx)
	}
	return nil, errors.New("the daemon has only begun")
}

// local answers by the records.
func (s *Server) local(q *dns.Msg) *dns.Msg {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	records, err := s.records(ctx)
	if err != nil {
		s.log.Debug("a name cannot be answered", "name", q.Question[0].Name, "err", err)
		return new(dns.Msg).SetRcode(q, dns.RcodeServerFailure)
	}
	m := new(dns.Msg).SetReply(q)
	m.Authoritative, m.RecursionAvailable = true, true
	name, kind := strings.ToLower(q.Question[0].Name), q.Question[0].Qtype
	if kind == dns.TypeSRV || kind == dns.TypeANY {
		for _, at := range records.services[name] {
			m.Answer = append(m.Answer, &dns.SRV{Hdr: header(q.Question[0].Name, dns.TypeSRV), Target: at.Host, Port: at.Port, Weight: 1})
			m.Extra = append(m.Extra, records.addresses(at.Host, at.Host, dns.TypeANY)...)
		}
	}
	m.Answer = append(m.Answer, records.addresses(name, q.Question[0].Name, kind)...)
	rand.Shuffle(len(m.Answer), func(i, j int) { m.Answer[i], m.Answer[j] = m.Answer[j], m.Answer[i] })
	switch {
	case len(m.Answer) > 0:
	case name == Zone && kind == dns.TypeSOA:
		m.Answer = []dns.RR{authority()}
	case name == Zone && kind == dns.TypeNS:
		m.Answer = []dns.RR{&dns.NS{Hdr: header(Zone, dns.TypeNS), Ns: "ns1." + Zone}}
	default:
		m.Ns = []dns.RR{authority()}
		if name != Zone && records.hosts[name] == nil && records.services[name] == nil {
			m.Rcode = dns.RcodeNameError
		}
	}
	return m
}

// addresses are the records of a host's addresses, under the name as it was asked for.
func (r *Records) addresses(host, name string, kind uint16) (out []dns.RR) {
	for _, a := range r.hosts[host] {
		switch {
		case a.Is4() && (kind == dns.TypeA || kind == dns.TypeANY):
			out = append(out, &dns.A{Hdr: header(name, dns.TypeA), A: a.AsSlice()})
		case a.Is6() && (kind == dns.TypeAAAA || kind == dns.TypeANY):
			out = append(out, &dns.AAAA{Hdr: header(name, dns.TypeAAAA), AAAA: a.AsSlice()})
		}
	}
	return out
}

func header(name string, kind uint16) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: ttl}
}

func authority() dns.RR {
	return &dns.SOA{Hdr: header(Zone, dns.TypeSOA), Ns: "ns1." + Zone, Mbox: "root." + Zone, Serial: uint32(time.Now().Unix()), Refresh: 60, Retry: 600, Expire: 86400, Minttl: ttl}
}

// ask has the machine's name servers answer, in turn.
func (s *Server) ask(network string, q *dns.Msg) *dns.Msg {
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
	default:
		return new(dns.Msg).SetRcode(q, dns.RcodeServerFailure)
	}
	c := dns.Client{Net: network, Timeout: patience, UDPSize: dns.MaxMsgSize}
	for _, server := range s.upstream() {
		if answer, _, err := c.Exchange(q, server); err == nil {
			return answer
		}
	}
	return new(dns.Msg).SetRcode(q, dns.RcodeServerFailure)
}
