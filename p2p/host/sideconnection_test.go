package host_test

import (
	"errors"
	"testing"

	"muster/p2p/host"
	"muster/p2p/host/hosttest"
)

func TestSideConnectionFromNonMemberIsClosed(t *testing.T) {
	m, stranger := listening(t), listening(t)
	c, err := stranger.SideTransport().Dial(t.Context(), m.Libp2p().Addrs()[0], m.Libp2p().ID())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	hosttest.Eventually(t, "it is closed", c.IsClosed)
	if conns := m.Libp2p().Network().Conns(); len(conns) > 0 {
		t.Errorf("the host has connections %v, want none after a side connection from a non-member", conns)
	}
}

// The test peer does not support side connections, like a node of an earlier version. It must stay connected anyway.
func TestMemberWithoutSideConnectionsStaysConnected(t *testing.T) {
	m := listening(t)
	v := hosttest.Connect(t, m.Host)
	v.Authenticate(m.founding)
	at, err := host.Multiaddrs([]string{"127.0.0.1:0"}, host.Transports{TCP: true})
	if err == nil {
		err = v.Network().Listen(at...)
	}
	if err != nil {
		t.Fatal(err)
	}
	m.AddAddresses(v.ID(), host.Dialable(v.Network().ListenAddresses()))
	hosttest.Eventually(t, "the dial fails", func() bool {
		_, err := m.DialSide(t.Context(), v.Peer, "side")
		if !errors.Is(err, host.ErrNoSideConnection) {
			t.Fatalf("dialing a peer without support for side connections returned %v, want ErrNoSideConnection", err)
		}
		return err != host.ErrNoSideConnection // the unwrapped error means that no dial was attempted
	})
	if !m.HandshakeDone(v.ID()) {
		t.Error("expected the peer to stay connected after the side connection failed, but it was disconnected")
	}
}
