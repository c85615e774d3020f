package host

import (
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	ma "github.com/multiformats/go-multiaddr"

	"muster/p2p/directory"
)

// After a leader change, all nodes of a site behind one NAT connect to the new leader at the same time.
func TestResourceLimitsAllowManyNodesBehindOneAddress(t *testing.T) {
	const nodes = 3000
	m, err := resourceManager()
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	for n := range nodes {
		c, err := m.OpenConnection(network.DirInbound, true, ma.StringCast(fmt.Sprintf("/ip4/203.0.113.7/tcp/%d", 1024+n)))
		if err != nil {
			t.Fatalf("connection %d: %v", n, err)
		}
		defer c.Done()
		_, public, err := crypto.GenerateEd25519Key(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		id, err := peer.IDFromPublicKey(public)
		if err == nil {
			err = c.SetPeer(id)
		}
		if err != nil {
			t.Fatalf("node %d: %v", n, err)
		}
	}
}

// Each worker keeps up to five streams to the leader open, and opens more for requests.
func TestResourceLimitsAllowStreamsOfLargeCluster(t *testing.T) {
	const workers, streamsEach = directory.MaxNodes, 6
	window := int(yamux.DefaultTransport.InitialStreamWindowSize)
	m, err := resourceManager()
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	for n := range workers {
		for range streamsEach {
			s, err := m.OpenStream(peer.ID(fmt.Sprint(n)), network.DirInbound)
			if err == nil {
				err = s.SetProtocol("test/1")
			}
			if err == nil {
				err = s.PeerScope().ReserveMemory(window, network.ReservationPriorityAlways)
			}
			if err != nil {
				t.Fatalf("worker %d: %v", n, err)
			}
		}
	}
}
