package publish

import (
	"cmp"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"github.com/pires/go-proxyproto"

	"muster/isolate/network/cluster"
	"muster/node/netmap"
	"muster/node/netmap/route"
)

const dnsPort = 53

// target is the destination of a socket's traffic.
type target struct {
	service string
	port    route.Published
	vip     netip.AddrPort   // invalid if only local instances may be used
	running []netip.AddrPort // the instances on this node
	usable  []netip.AddrPort // the subset of running that accepts new connections
	remote  bool             // other nodes have instances

	allowsDNSPort bool // see netmap.Compose.MayPublishDNSPort

	ranges  netmap.Ranges
	machine netip.Addr // this machine's address, unless the instances are known to have their own addresses
}

func newTarget(m *netmap.Map, s *netmap.Service, p route.Published) target {
	s = m.ForLocalClients(s)
	t := target{service: cmp.Or(s.ID, s.Name), port: p, ranges: m.Ranges, allowsDNSPort: s.Compose.MayPublishDNSPort()}
	if !p.Local {
		t.vip = netip.AddrPortFrom(s.VIP, p.Target)
	}
	if len(s.Backends) == 0 || slices.ContainsFunc(s.Backends, func(b netmap.Backend) bool { return !b.Own }) {
		t.machine = m.Local().Machine
	}
	usable := s.UsableState()
	for _, b := range s.Backends {
		t.remote = t.remote || b.Node != m.Self
		if b.Node != m.Self || p.Local && !b.Own {
			continue
		}
		address := netip.AddrPortFrom(b.Address, backendPort(b, p))
		if !b.Own && address.Port() == dnsPort { // the cluster's DNS server has this address
			address = netip.AddrPortFrom(m.Local().Machine, dnsPort)
		}
		if t.running = append(t.running, address); b.State == usable {
			t.usable = append(t.usable, address)
		}
	}
	return t
}

// backendPort returns the port to which the virtual IP would translate a published port's target.
func backendPort(b netmap.Backend, p route.Published) uint16 {
	for _, declared := range b.Ports {
		if declared.Virtual == p.Target && declared.Target != 0 && (declared.Protocol == "udp") == p.UDP {
			return declared.Target
		}
	}
	return p.Target
}

// attempt is one way to connect a client to an instance.
type attempt struct {
	to     netip.AddrPort
	source netip.Addr // the address that the instance sees; invalid for the node's own
}

func (a attempt) dialer() *net.Dialer {
	dialer := &net.Dialer{Timeout: dialTimeout}
	if a.source.IsValid() {
		dialer.Control = func(_, _ string, c syscall.RawConn) error { return cluster.SetClientAddress(c, a.source) }
	}
	return dialer
}

// plan returns the attempts for a client's connection, in order.
func (t target) plan(client netip.Addr) (attempts []attempt) {
	var source netip.Addr
	if t.preserves(client) {
		source = client
	}
	mustIdentify := t.mustIdentify(client)
	if mustIdentify && !source.IsValid() {
		return nil
	}
	if source.IsValid() || t.port.Local {
		for _, i := range rand.Perm(len(t.usable))[:min(len(t.usable), dialAttempts)] {
			attempts = append(attempts, attempt{t.usable[i], source})
		}
	}
	// The virtual IP can learn of a local instance before the forwarder does. A UDP flow through it would then hide the
	// client for as long as the client keeps sending.
	if t.vip.IsValid() && !mustIdentify && (t.remote || !t.port.UDP || !source.IsValid()) {
		attempts = append(attempts, slices.Repeat([]attempt{{to: t.vip}}, dialAttempts)...)
	}
	return attempts
}

// mustIdentify reports whether a client has to be refused unless the instance sees its address. The clients on this
// machine and in the cluster network have private addresses anyway.
func (t target) mustIdentify(client netip.Addr) bool {
	return t.port.PreserveClient && t.port.IsMail() && !client.IsLoopback() && !t.ranges.Contains(client)
}

// preserves reports whether local instances should see a client's address. That requires their replies to return to
// the forwarder, which excludes a client in the cluster network: it may be the instance itself.
func (t target) preserves(client netip.Addr) bool {
	if !t.port.PreserveClient || !client.Is4() || !client.IsGlobalUnicast() || t.ranges.Contains(client) {
		return false
	}
	// A UDP server in the host's network picks the source of its reply by route. A reply from another address than the
	// machine's would match no flow.
	return !t.port.UDP || !t.machine.IsValid() || sourceFor(client) == t.machine
}

// sourceFor returns the source address of the route to a client, or the zero value if there is none. It sends nothing.
func sourceFor(client netip.Addr) netip.Addr {
	conn, err := net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(client, 1)))
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

// proxyHeader returns the PROXY protocol header for a client of a public address, or nil if the port sends none.
func (t target) proxyHeader(client, public net.Addr) ([]byte, error) {
	if t.port.ProxyProtocol == 0 {
		return nil, nil
	}
	return proxyproto.HeaderProxyFromAddrs(t.port.ProxyProtocol, client, public).Format()
}
