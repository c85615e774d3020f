package nameserver

import (
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const (
	forwardTimeout = 2 * time.Second // timeout for one name server
	maxForwards    = 256             // maximum number of concurrent forwarded queries
	// preferFor is how long the forwarder keeps using a fallback name server after the earlier servers failed to
	// respond. It then returns to the order in resolv.conf, because the first server may know names that the others do
	// not.
	preferFor = time.Minute
)

// forwarder sends queries for names outside the cluster to the machine's name servers.
type forwarder struct {
	servers  func() []netip.Addr // returns the machine's name servers, in order
	exchange func(network string, q *dns.Msg, server netip.Addr) (*dns.Msg, error)
	log      *slog.Logger
	slots    chan struct{}
	changed  chan struct{} // signaled when the field failing changes; capacity 1

	mu          sync.Mutex
	preferred   netip.Addr
	preferUntil time.Time
	failing     bool // no server responded to the last query
	warned      time.Time
}

func newForwarder(servers func() []netip.Addr, log *slog.Logger) *forwarder {
	return &forwarder{
		servers: servers, exchange: exchange, log: log,
		slots: make(chan struct{}, maxForwards), changed: make(chan struct{}, 1),
	}
}

func exchange(network string, q *dns.Msg, server netip.Addr) (*dns.Msg, error) {
	c := dns.Client{Net: network, Timeout: forwardTimeout, UDPSize: dns.MaxMsgSize}
	reply, _, err := c.Exchange(q, netip.AddrPortFrom(server, port).String())
	return reply, err
}

// forward sends a query to each upstream server in order until one answers. Like glibc, it also tries the next server
// after REFUSED, SERVFAIL or NOTIMP.
func (f *forwarder) forward(network string, q *dns.Msg) *dns.Msg {
	select {
	case f.slots <- struct{}{}:
		defer func() { <-f.slots }()
	default:
		return failure(q, dns.RcodeServerFailure)
	}
	servers := f.ordered()
	var last *dns.Msg
	for i, server := range servers {
		reply, err := f.exchange(network, q, server)
		if err != nil {
			f.log.Debug("failed to forward a DNS query", "server", server, "err", err)
			continue
		}
		if last == nil && i > 0 {
			f.prefer(server)
		}
		last = reply
		if !slices.Contains([]int{dns.RcodeRefused, dns.RcodeServerFailure, dns.RcodeNotImplemented}, reply.Rcode) {
			break
		}
	}
	f.setFailing(last == nil, servers)
	if last == nil {
		return failure(q, dns.RcodeServerFailure)
	}
	return last
}

// ordered returns the upstream servers in the order in which to try them, starting with the preferred server.
func (f *forwarder) ordered() []netip.Addr {
	servers := f.servers()
	f.mu.Lock()
	defer f.mu.Unlock()
	if i := slices.Index(servers, f.preferred); i > 0 && time.Now().Before(f.preferUntil) {
		return slices.Concat(servers[i:], servers[:i])
	}
	return servers
}

func (f *forwarder) prefer(server netip.Addr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.preferred, f.preferUntil = server, time.Now().Add(preferFor)
}

// setFailing records whether forwarding to upstream servers is failing, and logs a warning when failures start. It
// warns at most once a minute, because a single unresolvable name can make the state flip repeatedly. It does not warn
// if there are no upstream servers, which NewServer already reports.
func (f *forwarder) setFailing(failing bool, servers []netip.Addr) {
	f.mu.Lock()
	if failing != f.failing {
		signal(f.changed)
	}
	warn := failing && !f.failing && len(servers) > 0 && time.Since(f.warned) > time.Minute
	if f.failing = failing; warn {
		f.warned = time.Now()
	}
	f.mu.Unlock()
	if warn {
		f.log.Warn("none of the machine's name servers responds: tasks cannot resolve external names",
			"servers", servers)
	}
}

func (f *forwarder) isFailing() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.failing
}

// nameServers returns the name servers in a resolv.conf file, or nil if the file cannot be read.
func nameServers(file string) (servers []netip.Addr) {
	c, err := dns.ClientConfigFromFile(file)
	if err != nil {
		return nil
	}
	for _, text := range c.Servers {
		if ip, err := netip.ParseAddr(text); err == nil {
			servers = append(servers, ip.Unmap())
		}
	}
	return servers
}

// signal wakes the receiver of a channel with capacity 1, without blocking.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
