package publish

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"muster/node/netmap"
	"muster/node/netmap/route"
)

var loopback = netip.MustParseAddr("127.0.0.1")

// testSockets opens a free port instead of the requested one, and records its address.
type testSockets struct{ opened map[string]string }

func (s testSockets) Listen(network, address string) (net.Listener, error) {
	l, err := net.Listen(network, "127.0.0.1:0")
	if err == nil {
		s.opened["tcp "+address] = l.Addr().String()
	}
	return l, err
}

func (s testSockets) UDP(key string, _ func() (*net.UDPConn, error)) (*net.UDPConn, error) {
	conn, err := listenUDP(socketKey{ip: loopback})
	if err == nil {
		s.opened[key] = conn.LocalAddr().String()
	}
	return conn, err
}

func (testSockets) Release(string)   {}
func (testSockets) IsReplaced() bool { return false }
func (testSockets) Ready() error     { return nil }

func mapWith(s *netmap.Service) *netmap.Map {
	return &netmap.Map{
		Self: "self", Nodes: map[netmap.NodeID]*netmap.Node{"self": {}}, Services: map[string]*netmap.Service{"web": s},
	}
}

// startForwarder opens the given ports of a service whose virtual IP is the loopback address.
func startForwarder(t *testing.T, ports ...route.Published) (*forwarder, testSockets) {
	s := testSockets{map[string]string{}}
	f := newForwarder(Config{Dir: t.TempDir(), Reserved: []uint16{22}}, s, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(t.Context())
	f.wanted.Store(new(wantedPorts(mapWith(&netmap.Service{ID: "/web", VIP: loopback, Published: ports}))))
	f.updateSockets(ctx)
	t.Cleanup(func() {
		f.wanted.Store(new(map[socketKey]target))
		f.updateSockets(ctx)
		cancel()
		f.running.Wait()
	})
	return f, s
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func dialTest(t *testing.T, network, address string) net.Conn {
	conn := must(net.Dial(network, address))
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	return conn
}

func TestTCPIsForwardedAfterTheClientHasFinishedSending(t *testing.T) {
	server := must(net.Listen("tcp", "127.0.0.1:0"))
	defer server.Close()
	_, s := startForwarder(t, route.Published{Port: 80, Target: uint16(server.Addr().(*net.TCPAddr).Port)})
	client := dialTest(t, "tcp", s.opened["tcp :80"]).(*net.TCPConn)
	must(io.WriteString(client, "request"))
	must(0, client.CloseWrite())
	accepted := must(server.Accept())
	must(io.WriteString(accepted, "response to "+string(must(io.ReadAll(accepted)))))
	must(0, accepted.Close())
	if got := string(must(io.ReadAll(client))); got != "response to request" {
		t.Errorf("got %q", got)
	}
}

func TestUDPResponsesReturnToTheirClients(t *testing.T) {
	server := udpServer(t)
	_, s := startForwarder(t, route.Published{Port: 514, Target: uint16(server.LocalAddr().(*net.UDPAddr).Port), UDP: true})
	buffer := make([]byte, 100)
	for _, text := range []string{"first", "second"} {
		client := dialTest(t, "udp", s.opened["udp :514"])
		must(io.WriteString(client, text))
		n, from, err := server.ReadFromUDP(buffer)
		must(server.WriteToUDP([]byte(strings.ToUpper(string(buffer[:must(n, err)]))), from))
		if got := string(buffer[:must(client.Read(buffer))]); got != strings.ToUpper(text) {
			t.Errorf("got %q for %q", got, text)
		}
	}
}

func udpServer(t *testing.T) *net.UDPConn {
	server := must(net.ListenUDP("udp", &net.UDPAddr{IP: loopback.AsSlice()}))
	t.Cleanup(func() { server.Close() })
	must(0, server.SetDeadline(time.Now().Add(time.Minute)))
	return server
}

func TestReservedPortIsReportedAndNotOpened(t *testing.T) {
	f, s := startForwarder(t, route.Published{Port: 22, Target: 22})
	if want := (Port{Service: "/web", Port: 22, Error: errReserved.Error()}); len(s.opened) > 0 || f.status[0] != want {
		t.Errorf("opened %v with the status %v", s.opened, f.status)
	}
}

func TestLocalPortUsesOnlyReadyInstancesOfThisNode(t *testing.T) {
	backend := func(node netmap.NodeID, address string, state netmap.State) netmap.Backend {
		return netmap.Backend{Node: node, Address: netip.MustParseAddr(address), Own: true, State: state}
	}
	s := &netmap.Service{
		Published: []route.Published{{Port: 80, Target: 8080, Local: true}},
		Backends:  []netmap.Backend{backend("other", "10.0.1.2", netmap.Ready)},
	}
	if wanted := wantedPorts(mapWith(s)); len(wanted) > 0 {
		t.Errorf("a node without an instance opens %v", wanted)
	}
	s.Backends = append(s.Backends, backend("self", "10.0.0.2", netmap.Draining), backend("self", "10.0.0.3", netmap.Ready))
	if got := wantedPorts(mapWith(s))[socketKey{port: 80}].usable; len(got) != 1 || got[0].String() != "10.0.0.3:8080" {
		t.Errorf("got the addresses %v", got)
	}
}
