package p2p_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"muster/p2p"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/p2p/join"
	"muster/p2p/p2ptest"
)

// A node must find the cluster again after all other nodes but one have changed their addresses while it was offline.
// It starts with only the addresses that it has saved.
func TestRestartedNodeFindsMovedPeersThroughOneSavedPeer(t *testing.T) {
	c := p2ptest.New(t, 6, withDebugLog)
	c.Lead(1, 1, 1, 2, 3)
	p2ptest.Eventually(t, c.Mesh(5), func() bool { _, ok := c.Mesh(5).Directory().Leadership(); return ok })
	self := c.Mesh(5).ID()
	c.Stop(5)
	for i := 1; i < 5; i++ { // nodes 1 to 4 include the leader and all voters
		before := c.Mesh(i).Token().Addresses[0]
		c.Stop(i)
		if c.Start(i).Token().Addresses[0] == before {
			t.Fatalf("expected node %d to restart with a new address, but it kept the old one", i)
		}
	}
	c.Lead(1, 2, 1, 2, 3)
	c.WaitConnected()
	m := run(t, p2p.Config{Dir: c.Dir(5), NoQUIC: true}) // no bootstrap addresses and no mDNS
	if m.ID() != self {
		t.Fatalf("the restarted node's peer ID is %s, want %s", m.ID(), self)
	}
	awaitNodesAlive(t, c, m, 5)
	l, _ := m.Directory().Leadership()
	if l.Term != 2 {
		t.Errorf("the known leader has term %d, want 2", l.Term)
	}
}

// A dial must succeed even if the peer's old address now belongs to a listener that never responds.
func TestDialReturnsWhenPeerConnectsFirst(t *testing.T) {
	const peer = voters
	var moved bool
	inFleet(t, voters+1, func(i int, cfg *p2p.Config) {
		if i == peer && moved {
			cfg.Listen = []string{addressOf(peer).String() + ":5056"}
		}
	}, func(t *testing.T, f fleet) {
		id := f.Mesh(peer).ID()
		f.Stop(peer)
		silent, err := f.machine(peer).Listen(addressOf(peer).String() + ":5055")
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		elapse(10 * time.Millisecond) // the other nodes notice that the connections have closed
		dialed := make(chan error, 1)
		go func() {
			s, err := f.Mesh(1).Dial(t.Context(), id, "echo")
			if err == nil {
				err = s.Close()
			}
			dialed <- err
		}()
		if elapse(host.DialTimeout / 3); len(dialed) > 0 {
			t.Fatalf("Dial() = %v before the peer has started, want it to wait for the silent listener", <-dialed)
		}
		moved = true
		f.Start(peer).Handle("echo", func(_ context.Context, s host.Stream) { s.Close() })
		if elapse(host.DialTimeout / 3); len(dialed) == 0 {
			t.Fatal("Dial() is still pending, want the peer's incoming connection to complete it")
		}
		if err := <-dialed; err != nil {
			t.Errorf("Dial() = %v, want a stream on the peer's incoming connection", err)
		}
	})
}

// Two sites must reconnect after a partition in which nodes 0 and 1 restarted at new addresses. These two nodes then
// have only each other in their directories, and the other nodes know only their old addresses.
func TestSitesReconnectAfterRestartsDuringPartition(t *testing.T) {
	c := p2ptest.New(t, 4, withDebugLog)
	c.Partition([]int{0, 1}, []int{2, 3})
	for range 2 {
		c.Stop(0)
		c.Stop(1)
		a, b := c.Start(0), c.Start(1)
		p2ptest.Eventually(t, a, func() bool { n, _ := a.Directory().Node(b.ID()); return n.Alive })
		p2ptest.Eventually(t, b, func() bool { n, _ := b.Directory().Node(a.ID()); return n.Alive })
	}
	c.Heal()
	c.WaitConnected()
}

// The node has no usable saved addresses, but the other nodes still have its address and dial it.
func TestNodeWithoutSavedPeersIsDialedByOthers(t *testing.T) {
	c := p2ptest.New(t, 3, withDebugLog)
	at := c.Mesh(2).Token().Addresses[0]
	c.Stop(2)
	if err := os.WriteFile(filepath.Join(c.Dir(2), "peers.json"), []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	m := run(t, p2p.Config{Dir: c.Dir(2), Listen: []string{at}, NoQUIC: true})
	awaitNodesAlive(t, c, m, 2)
}

// A member must be able to find the cluster in three ways: through a join token, through a bootstrap address or
// hostname, and through a saved address that now belongs to a different member.
func TestMemberReconnectsAfterAllSavedPeersMoved(t *testing.T) {
	for _, way := range []string{"token", "bootstrap", "place"} {
		t.Run(way, func(t *testing.T) {
			c := p2ptest.New(t, 3, withDebugLog)
			c.Stop(2)
			stale := `{"` + string(c.Mesh(0).ID()) + `":["/ip4/127.0.0.1/tcp/1"],"` + string(c.Mesh(1).ID()) + `":["/ip4/127.0.0.1/tcp/1"]}`
			if err := os.WriteFile(filepath.Join(c.Dir(2), "peers.json"), []byte(stale), 0o600); err != nil {
				t.Fatal(err)
			}
			cfg := p2p.Config{Dir: c.Dir(2), NoQUIC: true, Listen: []string{"127.0.0.1:0"}}
			now := c.Mesh(0).Token()
			_, port, err := net.SplitHostPort(now.Addresses[0])
			if err != nil {
				t.Fatal(err)
			}
			switch way {
			case "token":
				if n, err := join.RediscoverMembers(t.Context(), c.Dir(2), now.String(), join.Config{NoQUIC: true}); n == 0 || err != nil {
					t.Fatalf("Meet() found %d members (error %v), want at least one", n, err)
				}
			case "bootstrap":
				cfg.Bootstrap = []string{"localhost:" + port}
			case "place":
				stale := `{"` + string(c.Mesh(1).ID()) + `":["/ip4/127.0.0.1/tcp/` + port + `"]}`
				if err := os.WriteFile(filepath.Join(c.Dir(2), "peers.json"), []byte(stale), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			awaitNodesAlive(t, c, run(t, cfg), 2)
		})
	}
}

func TestMeetRejectsTokenOfAnotherCluster(t *testing.T) {
	c, other := p2ptest.New(t, 1, withDebugLog), p2ptest.New(t, 1, withDebugLog)
	if n, err := join.RediscoverMembers(t.Context(), c.Dir(0), other.Mesh(0).Token().String(), join.Config{NoQUIC: true}); n != 0 || !errors.Is(err, identity.ErrOtherCluster) {
		t.Errorf("Meet() = %d, %v; want 0, ErrOtherCluster", n, err)
	}
}

// awaitNodesAlive waits until m considers the first n nodes alive.
func awaitNodesAlive(t *testing.T, c *p2ptest.Cluster, m *p2p.Mesh, n int) {
	t.Helper()
	for i := range n {
		p2ptest.Eventually(t, m, func() bool {
			d, known := m.Directory().Node(c.Mesh(i).ID())
			return known && d.Alive
		})
	}
}
