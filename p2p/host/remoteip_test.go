package host_test

import (
	"context"
	"crypto/ed25519"
	"net"
	"sync/atomic"
	"testing"

	manet "github.com/multiformats/go-multiaddr/net"

	"muster/p2p/host"
	"muster/p2p/host/hosttest"
	"muster/p2p/identity"
)

func TestRemoteIPFollowsQUICConnectionToNewAddress(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	quic := host.Transports{QUIC: true}
	m := listeningOn(t, quic)
	server, err := manet.ToNetAddr(m.Libp2p().Addrs()[0][:2])
	check(err)

	// These sockets act as a NAT router. QUIC repeats any packet that they fail to forward.
	listen := func(ip string, forward func([]byte, net.Addr)) net.PacketConn {
		c, err := net.ListenPacket("udp", ip+":0")
		check(err)
		t.Cleanup(func() { c.Close() })
		go func() {
			for packet := make([]byte, 2048); ; {
				n, from, err := c.ReadFrom(packet)
				if err != nil {
					return
				}
				forward(packet[:n], from)
			}
		}()
		return c
	}
	var outside, sender atomic.Value
	inside := listen("127.0.0.1", func(packet []byte, from net.Addr) {
		sender.Store(from)
		_, _ = outside.Load().(net.PacketConn).WriteTo(packet, server)
	})
	router, err := host.Multiaddrs([]string{inside.LocalAddr().String()}, quic)
	check(err)

	_, key, err := ed25519.GenerateKey(nil)
	check(err)
	client, err := host.NewLibp2p(host.Libp2pConfig{Key: key, Transports: quic})
	check(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), hosttest.Timeout)
	defer cancel()
	client.Peerstore().AddAddrs(m.Libp2p().ID(), router, hosttest.Timeout)
	for _, ip := range []string{"127.0.0.2", "127.0.0.3"} {
		outside.Store(listen(ip, func(packet []byte, _ net.Addr) { _, _ = inside.WriteTo(packet, sender.Load().(net.Addr)) }))
		conn, err := client.Network().DialPeer(ctx, m.Libp2p().ID())
		check(err)
		for m.RemoteIP(identity.PeerOf(client.ID())).String() != ip {
			s, err := conn.NewStream(ctx)
			if err != nil {
				t.Fatalf("RemoteIP never returned %s: %v", ip, err)
			}
			check(s.CloseWrite())
			_, _ = s.Read(make([]byte, 1)) // waits for one round trip
			_ = s.Reset()
		}
	}
}
