package diagnose

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"

	"muster/node/netmap"
)

const (
	// probeTimeout is the timeout of a probe. It is long enough for the tunnel to try a direct path, fall back to a
	// relayed path, and repeat its handshake.
	probeTimeout = 8 * time.Second
	pingInterval = 250 * time.Millisecond
	// pingPayload is the payload size that makes a ping as large as the tunnel's MTU. This detects paths that drop
	// large packets.
	pingPayload       = 1280 - 20 - 8
	maxProbedBackends = 16

	noResponse = "no response" // the Error of an Attempt that timed out
)

// Probe is the result of sending real packets to a peer or a service.
type Probe struct {
	// Results of probing a peer.
	Ping   *Attempt         `json:"ping,omitempty"`   // an ICMP echo request to the peer's cluster address
	Silent []netip.AddrPort `json:"silent,omitempty"` // the peer's UDP addresses that did not respond

	// Results of probing a service.
	Lookup   *Attempt     `json:"lookup,omitempty"`   // a query to the node's name server, if the service has a DNS name
	VIP      *Attempt     `json:"vip,omitempty"`      // a TCP connection to the virtual IP, if a port was given
	Backends []Connection `json:"backends,omitempty"` // a TCP connection to each of the first ready backends
}

// Attempt is the result of one ping, DNS query or TCP connection attempt.
type Attempt struct {
	Took  float64 `json:"took_ms,omitempty"`
	Error string  `json:"error,omitempty"`
}

// Connection is an attempt to connect to a backend.
type Connection struct {
	Task     string         `json:"task"`
	Node     netmap.NodeID  `json:"node"`
	NodeName string         `json:"node_name,omitempty"` // empty if the node is outside the cluster network
	Address  netip.AddrPort `json:"address"`
	Attempt
}

// Prober sends test packets to one peer or service. Destination addresses always come from the network map, never from
// the API request.
type Prober struct {
	nameServer netip.AddrPort
	peer       netip.Addr
	service    *Service
	port       uint16
}

// NewProber returns a Prober for the parameters of an API request. The query names either a peer, or a service with an
// optional port. nameServer is the node's DNS server, or the zero address if the node has none.
func NewProber(m *netmap.Map, nameServer netip.AddrPort, query url.Values) (*Prober, error) {
	p := &Prober{nameServer: nameServer}
	peer, name := query.Get("peer"), query.Get("service")
	switch {
	case (peer == "") == (name == ""):
		return nil, errors.New("set either the parameter peer or the parameter service")
	case m.Local() == nil:
		return nil, errors.New("this node is outside the cluster network")
	case peer != "" && m.Nodes[netmap.NodeID(peer)] == nil:
		return nil, fmt.Errorf("peer %q is not in this node's network map", peer)
	case peer != "":
		p.peer = m.Nodes[netmap.NodeID(peer)].Address()
		return p, nil
	case m.Services[name] == nil:
		return nil, fmt.Errorf("service %q is not in this node's network map", name)
	}
	p.service = new(describeService(m, m.ForLocalClients(m.Services[name])))
	var err error
	if query.Has("port") {
		p.port, err = ParsePort(query.Get("port"))
	}
	return p, err
}

// Run sends the packets, and returns within a few seconds.
func (p *Prober) Run(ctx context.Context) (result Probe) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if p.service == nil {
		return Probe{Ping: newAttempt(ping(ctx, p.peer))}
	}
	var attempts sync.WaitGroup
	if p.service.Name != p.service.VIP.String() {
		attempts.Go(func() { result.Lookup = newAttempt(p.lookUp(ctx)) })
	}
	if targets := p.service.targets(p.port); p.port != 0 && len(targets) > 0 {
		attempts.Go(func() { result.VIP = newAttempt(connect(ctx, netip.AddrPortFrom(p.service.VIP, p.port))) })
		result.Backends = targets[:min(len(targets), maxProbedBackends)]
		for i := range result.Backends {
			attempts.Go(func() { targets[i].Attempt = *newAttempt(connect(ctx, targets[i].Address)) })
		}
	}
	attempts.Wait()
	return result
}

func newAttempt(took time.Duration, err error) *Attempt {
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return &Attempt{Error: noResponse}
	}
	if call, ok := errors.AsType[*os.SyscallError](err); ok {
		err = call.Err // unwrap the error, because the caller already reports the operation and address
	}
	if err != nil {
		return &Attempt{Error: err.Error()}
	}
	return &Attempt{Took: Milliseconds(took)}
}

// Milliseconds converts a duration to milliseconds, the unit in which the API reports round-trip times.
func Milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

func connect(ctx context.Context, to netip.AddrPort) (time.Duration, error) {
	start := time.Now()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", to.String())
	if err != nil {
		return 0, err
	}
	return time.Since(start), conn.Close()
}

// lookUp checks that the node's name server resolves the service's name to its virtual IP.
func (p *Prober) lookUp(ctx context.Context) (time.Duration, error) {
	if !p.nameServer.IsValid() {
		return 0, errors.New("the node has no name server")
	}
	query := new(dns.Msg).SetQuestion(dns.Fqdn(p.service.Name), dns.TypeA)
	response, took, err := new(dns.Client).ExchangeContext(ctx, query, p.nameServer.String())
	if err != nil {
		return 0, err
	}
	for _, record := range response.Answer {
		if a, ok := record.(*dns.A); ok && a.A.Equal(p.service.VIP.AsSlice()) {
			return took, nil
		}
	}
	return 0, fmt.Errorf("the response (%s) lacks %s", strings.ToLower(dns.RcodeToString[response.Rcode]), p.service.VIP)
}

// ping measures the round-trip time of an ICMP echo. It reports the second successful echo, because the first includes
// the time for path discovery and the handshake.
func ping(ctx context.Context, to netip.Addr) (took time.Duration, err error) {
	conn, err := net.ListenPacket("ip4:icmp", "0.0.0.0")
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	// Use a random payload to recognize the replies, because a raw socket also receives the replies to other processes.
	payload := make([]byte, pingPayload)
	rand.Read(payload)
	var sent []time.Time
	for replies := 0; replies < 2; {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		request, err := (&icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{Seq: len(sent), Data: payload}}).Marshal(nil)
		if err != nil {
			return 0, err
		}
		sent = append(sent, time.Now())
		if _, err := conn.WriteTo(request, &net.IPAddr{IP: to.AsSlice()}); err != nil {
			return 0, err
		}
		switch seq, err := awaitEcho(conn, payload); {
		case err == nil && seq < len(sent):
			took, replies = time.Since(sent[seq]), replies+1
		case err != nil && !errors.Is(err, os.ErrDeadlineExceeded):
			return 0, err
		}
	}
	return took, nil
}

// awaitEcho returns the sequence number of the next echo reply with the payload. It waits for at most pingInterval.
func awaitEcho(conn net.PacketConn, payload []byte) (seq int, err error) {
	if err := conn.SetReadDeadline(time.Now().Add(pingInterval)); err != nil {
		return 0, err
	}
	buffer := make([]byte, 2*len(payload))
	for {
		n, _, err := conn.ReadFrom(buffer)
		if err != nil {
			return 0, err
		}
		m, err := icmp.ParseMessage(ipv4.ICMPTypeEcho.Protocol(), buffer[:n])
		if err != nil || m.Type != ipv4.ICMPTypeEchoReply {
			continue // another process's packet
		}
		if echo, ok := m.Body.(*icmp.Echo); ok && bytes.Equal(echo.Data, payload) {
			return echo.Seq, nil
		}
	}
}
