package host_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"muster/p2p/host"
	"muster/p2p/host/hosttest"
)

// The streams never select a protocol, so no handler's limit applies.
func TestUnknownPeersLeaveStreamsForMembers(t *testing.T) {
	m := listening(t)
	member := hosttest.Connect(t, m.Host)
	member.Authenticate(m.founding)
	limits := m.Libp2p().Network().ResourceManager()
	var open []network.StreamManagementScope
	for {
		s, err := limits.OpenStream(peer.ID(fmt.Sprint(len(open))), network.DirInbound)
		if err != nil {
			break
		}
		open = append(open, s)
	}
	if len(open) > host.MaxUnknownStreams {
		t.Errorf("unknown peers opened %d streams, want at most %d", len(open), host.MaxUnknownStreams)
	}
	member.SendHello(host.Hello{Joining: true})
	for _, s := range open {
		s.Done()
	}
	for range 2 * host.MaxUnknownStreams {
		s, err := limits.OpenStream("joining", network.DirInbound)
		if err != nil {
			t.Fatalf("closed streams still count: %v", err)
		}
		s.Done()
	}
}

func TestReceiveWindowsGrowOnlyAfterAuthentication(t *testing.T) {
	m := listening(t)
	client := hosttest.Connect(t, m.Host)
	client.SendHello(host.Hello{Joining: true}) // waits until the host has accepted the connection
	conn := m.Libp2p().Network().ConnsToPeer(client.ID())[0].Scope().(network.ConnManagementScope)
	span, err := conn.PeerScope().BeginSpan()
	if err != nil {
		t.Fatal(err)
	}
	defer span.Done()
	for _, authenticated := range []bool{false, true} {
		if authenticated {
			client.Authenticate(m.founding)
		}
		for user, scope := range map[string]network.ResourceScope{"QUIC": conn, "yamux": span} {
			if err := scope.ReserveMemory(1<<20, network.ReservationPriorityMedium); (err == nil) != authenticated {
				t.Errorf("scope of %s, authenticated %v: got error %v", user, authenticated, err)
			}
		}
	}
}

func TestPeersAtOneAddressShareHalfOfTheStreamsDespiteMulticastDNS(t *testing.T) {
	m := listening(t)
	var clients []*hosttest.Client
	for range 4 {
		c := hosttest.Connect(t, m.Host)
		c.SendHello(host.Hello{Joining: true}) // waits until the host has accepted the connection
		m.Discovered.Record(c.Peer, nil, time.Now())
		clients = append(clients, c)
	}
	open := func(c *hosttest.Client) bool {
		s, err := m.Libp2p().Network().ResourceManager().OpenStream(c.ID(), network.DirInbound)
		if err == nil {
			t.Cleanup(s.Done)
		}
		return err == nil
	}
	count := 0
	for open(clients[count%len(clients)]) {
		count++
	}
	if count > host.MaxUnknownStreams/2 {
		t.Errorf("one address opened %d streams, want at most %d", count, host.MaxUnknownStreams/2)
	}
	if m.Discovered.RecordMember(clients[0].Peer, nil, time.Now()); !open(clients[0]) {
		t.Error("a saved member at that address cannot open a stream")
	}
}
