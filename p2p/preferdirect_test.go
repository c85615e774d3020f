package p2p_test

import (
	"io"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"

	"muster/p2p"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/host/hosttest"
	"muster/p2p/identity"
	"muster/p2p/p2ptest"
)

// relayedPair is two workers that are connected only on demand, so that nothing else repeats their handshake.
type relayedPair struct {
	a, b *p2p.Mesh
	nat  *natNetwork
	echo host.Stream // from a to b, through the relay
}

func newRelayedPair(t *testing.T) relayedPair {
	nat := &natNetwork{site: map[identity.PeerID]string{}}
	c := p2ptest.New(t, 3, nat.edit(t, "", "a", "b"))
	serveEcho(c)
	c.Lead(0, 1, 0)
	a, b := c.Mesh(1), c.Mesh(2)
	awaitReachability(t, a, b.ID(), directory.ReachRelayed)
	p := relayedPair{a, b, nat, dial(t, a, b.ID(), "echo")}
	p.awaitSession(t, true)
	return p
}

func (p relayedPair) connectDirectly(t *testing.T) network.Conn {
	t.Helper()
	p.nat.opened()
	from, to := p.a.Host().Libp2p().Network().(*swarm.Swarm), p.b.Host().Libp2p().ID()
	from.Backoff().Clear(to)
	c, err := from.DialPeer(network.WithForceDirectDial(t.Context(), "test"), to)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// awaitSession waits until both nodes have their handshake and a session on the given kind of connection.
func (p relayedPair) awaitSession(t *testing.T, relayed bool) {
	t.Helper()
	for h, other := range map[*host.Host]*host.Host{p.a.Host(): p.b.Host(), p.b.Host(): p.a.Host()} {
		hosttest.Eventually(t, "the connection has a handshake and a session", func() bool {
			handshake, session := false, false
			for _, c := range h.Libp2p().Network().ConnsToPeer(other.Libp2p().ID()) {
				if host.IsRelayed(c.RemoteMultiaddr()) != relayed {
					continue
				}
				handshake = handshake || h.HandshakeOn(c.RemotePeer()) == c.ID()
				for _, s := range c.GetStreams() {
					session = session || s.Protocol() == h.Protocol("session/1")
				}
			}
			return handshake && session
		})
	}
}

func (p relayedPair) echoByte() error {
	if err := p.echo.SetDeadline(time.Now().Add(p2ptest.Timeout)); err != nil {
		return err
	}
	if _, err := p.echo.Write([]byte{1}); err != nil {
		return err
	}
	_, err := io.ReadFull(p.echo, make([]byte, 1))
	return err
}

func TestSessionMovesToDirectConnection(t *testing.T) {
	p := newRelayedPair(t)
	p.connectDirectly(t)
	p.awaitSession(t, false)
	hosttest.Eventually(t, "the relayed stream is reset", func() bool { return p.echoByte() != nil })
}

func TestTransferSurvivesDirectConnection(t *testing.T) {
	p := newRelayedPair(t)
	p.a.DrainOnReplace("echo")
	p.b.DrainOnReplace("echo")
	direct := p.connectDirectly(t)
	p.awaitSession(t, false)
	if err := p.echoByte(); err != nil {
		t.Fatalf("the transfer failed when its connection was replaced: %v", err)
	}

	// If the direct connection fails, the session returns to the one that remains.
	p.nat.mu.Lock()
	p.nat.open = false
	p.nat.mu.Unlock()
	for _, c := range p.a.Host().Libp2p().Network().ConnsToPeer(direct.RemotePeer()) {
		if !host.IsRelayed(c.RemoteMultiaddr()) {
			if err := c.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
	p.awaitSession(t, true)
	if err := p.echoByte(); err != nil {
		t.Errorf("the transfer failed when the direct connection closed: %v", err)
	}
}
