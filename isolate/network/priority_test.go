package network_test

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/network"
	"muster/isolate/network/netns"
)

func TestOnlyPacketsOfRevocableContainersAreMarkedAsBulk(t *testing.T) {
	b := newBench(t)
	const port = 4000 // the test has its own network namespace
	server, err := net.ListenUDP("udp4", &net.UDPAddr{Port: port})
	b.must(err)
	defer server.Close()
	raw, err := server.SyscallConn()
	b.must(err)
	b.must(raw.Control(func(fd uintptr) { b.must(unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_RECVTOS, 1)) }))
	b.must(server.SetDeadline(time.Now().Add(time.Minute)))
	for id, want := range map[isolate.ID]byte{"ordinary": 0, "revocable": 0x08} {
		spec := b.spec(id, named(network.Name))
		spec.Revocable = id == "revocable"
		n := b.prepare(spec)
		gateway := net.ParseIP(address(n)).Mask(net.CIDRMask(24, 32))
		gateway[3] = 1
		b.must(netns.Do(n.Namespace, func() error {
			conn, err := net.DialUDP("udp4", nil, &net.UDPAddr{IP: gateway, Port: port})
			if err != nil {
				return err
			}
			defer conn.Close()
			_, err = conn.Write([]byte{0})
			return err
		}))
		control := make([]byte, unix.CmsgSpace(1))
		_, _, _, _, err := server.ReadMsgUDP(make([]byte, 1), control)
		b.must(err)
		if got := control[unix.CmsgLen(0)]; got != want {
			t.Errorf("%s container: got the type of service %#x, want %#x", id, got, want)
		}
	}
}
