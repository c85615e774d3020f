package host_test

import (
	"crypto/ed25519"
	"testing"

	"github.com/libp2p/go-libp2p/core/network"

	"muster/p2p/host"
)

func TestJoiningNodeNeedsOneConnectionAndNoIdentify(t *testing.T) {
	m := listening(t)
	ports := make(chan string, 8)
	m.Libp2p().Network().Notify(&network.NotifyBundle{
		ConnectedF: func(_ network.Network, c network.Conn) { ports <- c.RemoteMultiaddr().String() },
	})
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	tcp := host.Transports{TCP: true}
	h, err := host.NewLibp2p(host.Libp2pConfig{Key: key, Transports: tcp})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	at, _ := host.FormatHostPort(m.Libp2p().Addrs()[0])
	info, err := host.DiscoverPeerID(t.Context(), h, at, tcp)
	if err != nil || info.ID != m.Libp2p().ID() {
		t.Fatalf("WhoIsAt = %s, %v; want %s", info.ID, err, m.Libp2p().ID())
	}
	if err := h.Connect(t.Context(), info); err != nil {
		t.Fatal(err)
	}
	s, err := h.NewStream(t.Context(), info.ID, host.HelloProtocol)
	if err == nil {
		err = host.WriteFrame(s, host.MaxHello, host.Hello{Joining: true})
	}
	if err == nil {
		err = host.ReadFrame(s, host.MaxHello, new(host.Hello))
	}
	if err != nil {
		t.Fatal(err)
	}
	if first := <-ports; first != s.Conn().LocalMultiaddr().String() || len(ports) > 0 {
		t.Errorf("the member accepted %s and %d more connections, want only %s", first, len(ports), s.Conn().LocalMultiaddr())
	}
	if agent, err := h.Peerstore().Get(info.ID, "AgentVersion"); err == nil {
		t.Errorf("the member was identified as %q, want no identify request", agent)
	}
}
