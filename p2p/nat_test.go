package p2p_test

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"muster/p2p"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/p2p/p2ptest"
)

// natNetwork simulates sites behind NATs. A node can be dialed only from its own site, except that nodes at site "" are
// public.
type natNetwork struct {
	mu   sync.Mutex
	site map[identity.PeerID]string
	open bool // the NATs allow all incoming connections
}

// edit returns a configuration hook that places node i at sites[i].
func (c *natNetwork) edit(t *testing.T, sites ...string) func(*p2p.Config) {
	return func(cfg *p2p.Config) {
		withDebugLog(cfg)
		self, err := identity.Prepare(cfg.Dir)
		if err != nil {
			t.Fatal(err)
		}
		site := sites[int(filepath.Base(cfg.Dir)[0]-'0')]
		c.mu.Lock()
		c.site[self] = site
		c.mu.Unlock()
		cfg.AllowDirect = func(p identity.PeerID) bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.open || c.site[p] == "" || c.site[p] == site
		}
	}
}

func (c *natNetwork) opened() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open = true
}

func serveEcho(c *p2ptest.Cluster) {
	for i := range c.Len() {
		c.Mesh(i).Handle("echo", func(_ context.Context, s host.Stream) {
			defer s.Close()
			_, _ = io.Copy(s, s)
		})
	}
}

func checkEcho(t *testing.T, from, to *p2p.Mesh) {
	t.Helper()
	s := dial(t, from, to.ID(), "echo")
	text := strings.Repeat("more than a limited relay carries ", 1<<13)
	go func() {
		_, _ = io.WriteString(s, text)
		_ = s.CloseWrite()
	}()
	if got, err := io.ReadAll(s); string(got) != text || err != nil {
		t.Errorf("the echo returned %d bytes (error %v), want the %d bytes that were sent", len(got), err, len(text))
	}
}

// awaitReachability waits until m's directory shows that node p has the given reachability.
func awaitReachability(t *testing.T, m *p2p.Mesh, p identity.PeerID, want directory.Reachability) {
	t.Helper()
	p2ptest.Eventually(t, m, func() bool {
		n, ok := m.Directory().Node(p)
		circuits := 0
		for _, a := range n.Addresses {
			if strings.HasSuffix(a, "/p2p-circuit") {
				circuits++
			}
		}
		return ok && n.Reach == want && (circuits > 0) == (want == directory.ReachRelayed)
	})
}

func TestNodesBehindNATReachEachOther(t *testing.T) {
	sites := []string{"", "", "a", "a", "b"}
	nat := &natNetwork{site: map[identity.PeerID]string{}}
	c := p2ptest.New(t, len(sites), nat.edit(t, sites...))
	serveEcho(c)
	c.Lead(4, 1, 0, 4)
	for i, want := range []directory.Reachability{directory.ReachDirect, directory.ReachDirect, directory.ReachRelayed, directory.ReachRelayed, directory.ReachRelayed} {
		awaitReachability(t, c.Mesh(4), c.Mesh(i).ID(), want)
	}
	checkEcho(t, c.Mesh(2), c.Mesh(4))
	checkEcho(t, c.Mesh(4), c.Mesh(3))
	for _, hp := range c.Mesh(2).Token().Addresses[:2] {
		if hp != c.Mesh(0).Token().Addresses[0] && hp != c.Mesh(1).Token().Addresses[0] {
			t.Errorf("the token's first address is %s, want a publicly reachable address", hp)
		}
	}
	c.Stop(0) // node 0 is one of the relays
	for i := 1; i < len(sites); i++ {
		for j := 1; j < len(sites); j++ {
			p2ptest.Eventually(t, c.Mesh(i), func() bool {
				n, ok := c.Mesh(i).Directory().Node(c.Mesh(j).ID())
				return ok && n.Alive
			})
		}
	}
	checkEcho(t, c.Mesh(2), c.Mesh(4))
}

// All three nodes start out connected. Then two of them can no longer dial each other, but both can reach the third.
func TestDisconnectedPairFallsBackToRelay_Long(t *testing.T) {
	var cut atomic.Bool
	var hub atomic.Value // ID of the third node
	c := p2ptest.New(t, 3, func(cfg *p2p.Config) {
		withDebugLog(cfg)
		i := filepath.Base(cfg.Dir)
		cfg.AllowDirect = func(p identity.PeerID) bool { return !cut.Load() || i == "0" || p == hub.Load().(identity.PeerID) }
	})
	serveEcho(c)
	hub.Store(c.Mesh(0).ID())
	c.Lead(1, 1, 0, 1, 2)
	cut.Store(true)
	c.Mesh(1).Disconnect(c.Mesh(2).ID())
	awaitReachability(t, c.Mesh(0), c.Mesh(2).ID(), directory.ReachRelayed)
	p2ptest.Eventually(t, c.Mesh(2), func() bool { return c.Mesh(2).ConnectionType(c.Mesh(1).ID()) == host.ViaRelay })
	checkEcho(t, c.Mesh(2), c.Mesh(1))
	cut.Store(false)
	for i := range 3 {
		awaitReachability(t, c.Mesh(0), c.Mesh(i).ID(), directory.ReachDirect)
	}
}

func TestDirectConnectionReplacesRelayedOne(t *testing.T) {
	sites := []string{"", "a", "b"}
	nat := &natNetwork{site: map[identity.PeerID]string{}}
	c := p2ptest.New(t, len(sites), nat.edit(t, sites...))
	serveEcho(c)
	awaitReachability(t, c.Mesh(1), c.Mesh(2).ID(), directory.ReachRelayed)
	checkEcho(t, c.Mesh(1), c.Mesh(2))
	nat.opened()
	awaitReachability(t, c.Mesh(1), c.Mesh(2).ID(), directory.ReachDirect)
	awaitReachability(t, c.Mesh(2), c.Mesh(1).ID(), directory.ReachDirect)
	c.Stop(0) // the relay is no longer needed
	p2ptest.Eventually(t, c.Mesh(1), func() bool {
		n, ok := c.Mesh(1).Directory().Node(c.Mesh(2).ID())
		return ok && n.Alive
	})
	checkEcho(t, c.Mesh(1), c.Mesh(2))
}

func TestRemovedMemberBehindNATIsRejected(t *testing.T) {
	sites := []string{"", "a", "b"}
	nat := &natNetwork{site: map[identity.PeerID]string{}}
	c := p2ptest.New(t, len(sites), nat.edit(t, sites...))
	awaitReachability(t, c.Mesh(1), c.Mesh(2).ID(), directory.ReachRelayed)
	gone := c.Mesh(2).ID()
	l := directory.Leadership{Term: 1, Leader: c.Mesh(0).ID(), Voters: []identity.PeerID{c.Mesh(0).ID()}, Removed: []identity.PeerID{gone}}
	c.Announce(0, l)
	for i := range 2 {
		p2ptest.Eventually(t, c.Mesh(i), func() bool { _, known := c.Mesh(i).Directory().Node(gone); return !known })
	}
	if _, err := c.Mesh(1).Dial(t.Context(), gone, "echo"); err == nil {
		t.Error("dialing a removed member through a relay succeeded, want an error")
	}
	if _, err := c.Mesh(2).Dial(t.Context(), c.Mesh(1).ID(), "echo"); err == nil {
		t.Error("a removed member dialed another node through a relay, want an error")
	}
}

func TestConfiguredReachabilityOverridesDetection(t *testing.T) {
	c := p2ptest.New(t, 3, func(cfg *p2p.Config) {
		withDebugLog(cfg)
		cfg.Reachability = map[string]string{"0": "public", "1": "private", "2": "auto"}[filepath.Base(cfg.Dir)]
	})
	for i, want := range []directory.Reachability{directory.ReachDirect, directory.ReachRelayed, directory.ReachDirect} {
		awaitReachability(t, c.Mesh(2), c.Mesh(i).ID(), want)
	}
	if _, err := p2p.New(p2p.Config{Dir: filepath.Join(t.TempDir(), "n"), Reachability: "sometimes"}); err == nil {
		t.Error("New() succeeded without an identity, want an error")
	}
}
