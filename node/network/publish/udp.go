package publish

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

const (
	flowTimeout = 90 * time.Second // a flow is deleted after this time without a datagram
	maxFlows    = 4096             // per port; each flow needs a socket and a buffer
	maxDatagram = 1 << 16
)

// listenUDP opens a UDP port for one address family, which is IPv4 if the key has no address. The socket reports each
// datagram's destination, because a machine with several addresses must respond from the one that the client has used.
func listenUDP(key socketKey) (*net.UDPConn, error) {
	at := net.UDPAddrFromAddrPort(netip.AddrPortFrom(key.ip, key.port))
	network := "udp4"
	if key.ip.Is6() {
		network = "udp6"
	}
	conn, err := net.ListenUDP(network, at)
	if err != nil {
		return nil, err
	}
	if key.ip.Is6() {
		err = ipv6.NewPacketConn(conn).SetControlMessage(ipv6.FlagDst, true)
	} else {
		err = ipv4.NewPacketConn(conn).SetControlMessage(ipv4.FlagDst, true)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// parseDestination returns a datagram's destination, and the control message that makes it the source of a response.
// Both are nil if the datagram's control message lacks it.
func parseDestination(control []byte) (_ net.IP, asSource []byte) {
	if m := new(ipv4.ControlMessage); m.Parse(control) == nil && m.Dst != nil {
		return m.Dst, (&ipv4.ControlMessage{Src: m.Dst}).Marshal()
	}
	if m := new(ipv6.ControlMessage); m.Parse(control) == nil && m.Dst != nil {
		return m.Dst, (&ipv6.ControlMessage{Src: m.Dst}).Marshal()
	}
	return nil, nil
}

// udpFlow is one client's socket towards the service.
type udpFlow struct {
	*net.UDPConn
	to            netip.AddrPort
	header        []byte // precedes each datagram
	proxyProtocol byte   // version of header
}

// udpFlows holds a flow for each client of a UDP port.
type udpFlows struct {
	public  *net.UDPConn
	readers sync.WaitGroup

	mu       sync.Mutex
	byClient map[netip.AddrPort]*udpFlow
}

// serveUDP forwards datagrams until the socket is closed. A datagram that cannot be delivered is dropped.
func (f *forwarder) serveUDP(public *net.UDPConn, key socketKey) {
	flows := &udpFlows{public: public, byClient: map[netip.AddrPort]*udpFlow{}}
	defer flows.close()
	data, control := make([]byte, maxDatagram), ipv6.NewControlMessage(ipv6.FlagDst) // the larger of the two
	for {
		n, controlSize, _, client, err := public.ReadMsgUDPAddrPort(data, control)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			continue
		}
		if server := flows.get(client, control[:controlSize], f.targetOf(key)); server != nil {
			_ = server.SetReadDeadline(time.Now().Add(flowTimeout))
			if _, err := server.Write(server.withHeader(data[:n])); err != nil {
				server.Close() // the client's next datagram starts a new flow
			}
		}
	}
}

func (f *udpFlow) withHeader(data []byte) []byte {
	if len(f.header) == 0 {
		return data
	}
	return slices.Concat(f.header, data)
}

// get returns a client's flow, and opens one if necessary. It returns nil if that is impossible. The argument
// control is the control message of the client's datagram.
func (u *udpFlows) get(client netip.AddrPort, control []byte, t target) *udpFlow {
	u.mu.Lock()
	defer u.mu.Unlock()
	if flow := u.byClient[client]; flow != nil {
		if flow.proxyProtocol == t.port.ProxyProtocol && (flow.to == t.vip || slices.Contains(t.running, flow.to)) {
			return flow
		}
		flow.Close()
		delete(u.byClient, client)
	}
	if len(u.byClient) >= maxFlows {
		return nil
	}
	public := *u.public.LocalAddr().(*net.UDPAddr)
	destination, source := parseDestination(control)
	if destination != nil {
		public.IP = destination
	}
	flow := openFlow(t, client, &public)
	if flow != nil {
		u.byClient[client] = flow
		u.readers.Go(func() { u.relayResponses(flow, client, source) })
	}
	return flow
}

// openFlow connects to an instance. It returns nil if there is none, which is normal while a service is down.
func openFlow(t target, client netip.AddrPort, public *net.UDPAddr) *udpFlow {
	header, err := t.proxyHeader(net.UDPAddrFromAddrPort(client), public)
	attempts := t.plan(client.Addr().Unmap())
	if err != nil || len(attempts) == 0 {
		return nil
	}
	conn, err := attempts[0].dialer().Dial("udp", attempts[0].to.String())
	if err != nil {
		return nil
	}
	return &udpFlow{conn.(*net.UDPConn), attempts[0].to, header, t.port.ProxyProtocol}
}

// relayResponses sends the service's datagrams to a client, until the flow is idle or the service refuses it.
func (u *udpFlows) relayResponses(server *udpFlow, client netip.AddrPort, source []byte) {
	defer server.Close()
	for data := make([]byte, maxDatagram); ; {
		n, err := server.Read(data)
		if err != nil {
			break
		}
		_ = server.SetReadDeadline(time.Now().Add(flowTimeout))
		_, _, _ = u.public.WriteMsgUDPAddrPort(data[:n], source, client)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.byClient[client] == server {
		delete(u.byClient, client)
	}
}

func (u *udpFlows) close() {
	u.mu.Lock()
	for _, server := range u.byClient {
		server.Close()
	}
	u.mu.Unlock()
	u.readers.Wait()
}
