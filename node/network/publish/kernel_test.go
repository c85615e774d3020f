package publish

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os/exec"
	"testing"
	"time"

	"muster/isolate/isolatetest"
	"muster/node/netmap"
	"muster/node/netmap/route"
)

func TestKernelForwardsOnlyPortsThatPreserveClientsToLocalInstances(t *testing.T) {
	ip := netip.MustParseAddr
	s := &netmap.Service{VIP: ip("10.214.0.1"), Backends: []netmap.Backend{
		{Node: "self", Address: ip("10.213.0.2"), Own: true, State: netmap.Ready},
		{Node: "self", Address: ip("10.213.0.3"), Own: true, State: netmap.Draining},
	}, Published: []route.Published{
		{Port: 80, Target: 8080, PreserveClient: true},
		{Port: 81, Target: 8080},
		{Port: 82, Target: 8080, PreserveClient: true, Address: loopback},
		{Port: SSHPort, Target: 8080, PreserveClient: true},
		{Port: dnsPort, Target: dnsPort, PreserveClient: true},
		{Port: 5050, Target: 8080, PreserveClient: true},
		{Port: 5000, End: 5055, Target: 5000, UDP: true, Local: true},
	}}
	const ranges = "5000-5049/udp [10.213.0.2:0] of 2, 5052-5054/udp [10.213.0.2:0] of 2, "
	expect := func(kernel bool, want string) {
		t.Helper()
		got := ""
		for _, f := range (Config{Kernel: kernel, YieldToFirewall: true, Reserved: []uint16{5055, 5050, 5051}}).Forwards(mapWith(s)) {
			if !f.YieldsToFirewall {
				t.Errorf("port %d bypasses the firewall", f.Number)
			}
			got += fmt.Sprintf("%d-%d/%s %v of %d, ", f.Number, f.End, f.Protocol, f.Backends, len(f.Running))
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	expect(true, "80-0/tcp [10.213.0.2:8080] of 2, "+ranges)
	expect(false, ranges)
	if _, opens := wantedPorts(mapWith(s))[socketKey{port: 5000, udp: true}]; opens {
		t.Error("a range has a socket")
	}
	s.Backends = []netmap.Backend{{Node: "other", Address: ip("10.213.1.2"), Own: true, State: netmap.Ready}}
	expect(true, "")
}

func TestUDPPortRespondsToIPv6ClientsFromTheAddressThatTheyUsed(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	must(exec.Command("sh", "-ec", "ip link set lo up; ip address add 2001:db8::1 dev lo nodad").Output())
	server := udpServer(t)
	wanted := map[socketKey]target{{port: 514, udp: true}: {vip: server.LocalAddr().(*net.UDPAddr).AddrPort()}}
	addIPv6Sockets(wanted)
	f := newForwarder(Config{}, nil, nil)
	f.wanted.Store(&wanted)
	key := socketKey{netip.IPv6Unspecified(), 514, true}
	public := must(listenUDP(key))
	f.running.Go(func() { f.serveUDP(public, key) })
	defer f.running.Wait()
	defer public.Close()

	client := must(net.DialUDP("udp", &net.UDPAddr{IP: net.IPv6loopback}, &net.UDPAddr{IP: net.ParseIP("2001:db8::1"), Port: 514}))
	defer client.Close()
	must(0, client.SetDeadline(time.Now().Add(time.Minute)))
	must(io.WriteString(client, "?"))
	_, from, err := server.ReadFromUDP(make([]byte, 1))
	must(server.WriteToUDP([]byte("!"), must(from, err)))
	must(client.Read(make([]byte, 1)))
}
