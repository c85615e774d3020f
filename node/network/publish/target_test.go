package publish

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/pires/go-proxyproto"

	"muster/node/netmap"
	"muster/node/netmap/route"
)

func TestLocalInstanceIsPreferredIfItCanSeeTheClient(t *testing.T) {
	ip, ports := netip.MustParseAddr, []netmap.Port{{Protocol: "tcp", Virtual: 80, Target: 31000}}
	s := &netmap.Service{VIP: ip("10.214.0.1"), Backends: []netmap.Backend{
		{Node: "self", Address: ip("10.213.0.1"), State: netmap.Ready, Ports: ports},
		{Node: "self", Address: ip("10.213.0.1"), State: netmap.Draining},
		{Node: "other", Address: ip("10.213.1.1"), State: netmap.Ready},
	}}
	m := mapWith(s)
	m.Ranges.Tasks = []netip.Prefix{netip.MustParsePrefix("10.213.0.0/16")}
	for _, client := range []string{"192.0.2.1", "127.0.0.1", "2001:db8::1", "10.213.0.2"} {
		for _, preserve := range []bool{false, true} {
			got := newTarget(m, s, route.Published{Target: 80, PreserveClient: preserve}).plan(ip(client))
			want := []attempt{{to: netip.MustParseAddrPort("10.214.0.1:80")}}
			if preserve && client == "192.0.2.1" {
				want = slices.Insert(want, 0, attempt{netip.MustParseAddrPort("10.213.0.1:31000"), ip(client)})
			}
			if got = slices.Compact(got); !slices.Equal(got, want) || (got[0].dialer().Control != nil) != (len(want) > 1) {
				t.Errorf("client %s, preserve %t: got %v, want %v", client, preserve, got, want)
			}
		}
	}
}

func TestMailPortRefusesClientsThatItCannotIdentify(t *testing.T) {
	ip := netip.MustParseAddr
	port := func(public, target uint16) route.Published {
		return route.Published{Port: public, Target: target, PreserveClient: true}
	}
	mail := port(25, 25)
	local := route.Published{Port: 25, Target: 25, PreserveClient: true, Local: true}
	const refused, identified, hidden = "", "identified", "hidden"
	for name, c := range map[string]struct {
		port         route.Published
		node         netmap.NodeID
		client, want string
	}{
		"IPv4":                   {mail, "self", "192.0.2.1", identified},
		"IPv6":                   {mail, "self", "2001:db8::1", refused},
		"IPv6 in mode host":      {local, "self", "2001:db8::1", refused},
		"link-local":             {local, "self", "169.254.0.1", refused},
		"other node":             {mail, "other", "192.0.2.1", refused},
		"other target port":      {port(587, 2587), "other", "192.0.2.1", refused},
		"other public port":      {port(2465, 465), "other", "192.0.2.1", refused},
		"loopback":               {local, "self", "::1", hidden},
		"container":              {mail, "other", "10.213.0.2", hidden},
		"clientAddress hide":     {route.Published{Port: 25, Target: 25}, "other", "2001:db8::1", hidden},
		"server of another kind": {port(80, 80), "self", "2001:db8::1", hidden},
	} {
		s := &netmap.Service{VIP: ip("10.214.0.1"), Backends: []netmap.Backend{
			{Node: c.node, Address: ip("10.213.0.3"), Own: true, State: netmap.Ready},
		}}
		m := mapWith(s)
		m.Ranges.Tasks = []netip.Prefix{netip.MustParsePrefix("10.213.0.0/16")}
		got := refused
		for _, a := range newTarget(m, s, c.port).plan(ip(c.client)) { // the last attempt is the fallback
			if got = hidden; a.source == ip(c.client) {
				got = identified
			}
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestUDPFlowUsesVIPOnlyForOtherNodes(t *testing.T) {
	for node, want := range map[netmap.NodeID]int{"self": 0, "other": dialAttempts} {
		s := &netmap.Service{
			VIP: netip.MustParseAddr("10.214.0.1"), Backends: []netmap.Backend{{Node: node, Own: true, State: netmap.Unready}},
		}
		port := route.Published{Target: 514, UDP: true, PreserveClient: true}
		if got := newTarget(mapWith(s), s, port).plan(netip.MustParseAddr("192.0.2.1")); len(got) != want {
			t.Errorf("instance on %s: got %v, want %d attempts", node, got, want)
		}
	}
}

func wantHeader(t *testing.T, server io.Reader, client net.Conn, version byte) {
	t.Helper()
	r := bufio.NewReader(server)
	h := must(proxyproto.Read(r))
	got := fmt.Sprint(h.Version, h.SourceAddr, h.DestinationAddr, must(r.ReadString('\n')))
	if want := fmt.Sprint(version, client.LocalAddr(), client.RemoteAddr(), "data\n"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestProxyHeaderPrecedesTCPData(t *testing.T) {
	server := must(net.Listen("tcp", "127.0.0.1:0"))
	defer server.Close()
	for _, version := range []byte{1, 2} {
		_, s := startForwarder(t,
			route.Published{Port: 25, Target: uint16(server.Addr().(*net.TCPAddr).Port), ProxyProtocol: version})
		client := dialTest(t, "tcp", s.opened["tcp :25"])
		must(io.WriteString(client, "data\n"))
		accepted := must(server.Accept())
		wantHeader(t, accepted, client, version)
		accepted.Close()
	}
}

func TestUDPFlowFollowsItsTarget(t *testing.T) {
	f, s := startForwarder(t, route.Published{Port: 514, UDP: true})
	client := dialTest(t, "udp", s.opened["udp :514"])
	sendTo := func(server *net.UDPConn, version byte) {
		at := []netip.AddrPort{server.LocalAddr().(*net.UDPAddr).AddrPort()}
		f.wanted.Store(&map[socketKey]target{{port: 514, udp: true}: {
			port: route.Published{Local: true, ProxyProtocol: version}, running: at, usable: at,
		}})
		must(io.WriteString(client, "data\n"))
	}
	first, second := udpServer(t), udpServer(t)
	sendTo(first, 0)
	must(first.Read(make([]byte, 100)))
	for _, server := range []*net.UDPConn{first, first, second} {
		sendTo(server, 2)
		wantHeader(t, server, client, 2)
	}
}

func TestPortWithTheProxyProtocolIsDecodedInBothForms(t *testing.T) {
	port := route.Published{Port: 25, Target: 2525, ProxyProtocol: 2}
	current := string(must(json.Marshal(port)))
	for _, text := range []string{current, strings.Replace(current, `"target":2525`, `"target":0,"proxy_target":2525`, 1)} {
		var decoded route.Published
		must(0, json.Unmarshal([]byte(text), &decoded))
		if decoded != port {
			t.Errorf("%s was decoded as %+v", text, decoded)
		}
	}
}
