package traffic

import (
	"io"
	"net"
	"slices"
	"testing"

	"muster/isolate/network/ports"
	"muster/offers/mesos"
)

func TestSocketsShowAnUnansweredRequest(t *testing.T) {
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(l, err)
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	check(client, err)
	defer client.Close()
	server, err := l.Accept()
	check(server, err)
	defer server.Close()
	check(io.WriteString(client, "request"))
	check(io.ReadFull(server, make([]byte, 3)))

	target := Target{TCP: []uint16{uint16(l.Addr().(*net.TCPAddr).Port)}}
	all, err := target.Sockets(ports.Listener | ports.Connected)
	check(all, err)
	n := slices.IndexFunc(all, func(s ports.Socket) bool { return s.Remote.String() == client.LocalAddr().String() })
	if n < 0 || all[n].Received != 7 || all[n].Unread != 4 || !awaitsResponse(all[n]) || target.OpenPorts(all) != 1 {
		t.Errorf("got %+v", all)
	}
	if slices.ContainsFunc(all, func(s ports.Socket) bool { return s.Local.Port() != target.TCP[0] }) {
		t.Errorf("got sockets of other ports: %+v", all)
	}
}

func TestDeclareResolvesPortMappings(t *testing.T) {
	var target Target
	host := new(uint32(31000))
	target.Declare(&mesos.DiscoveryInfo{Ports: &mesos.Ports{Ports: []*mesos.Port{{Number: host}}}}, []*mesos.NetworkInfo{
		{PortMappings: []*mesos.NetworkInfo_PortMapping{{HostPort: host, ContainerPort: new(uint32(80))}}},
	})
	if !slices.Equal(target.TCP, []uint16{80}) {
		t.Errorf("got the ports %v, want 80", target.TCP)
	}
}
