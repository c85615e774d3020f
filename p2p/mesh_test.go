package p2p_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"muster/p2p"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/p2p/p2ptest"
)

func withDebugLog(c *p2p.Config) {
	if os.Getenv("P2P_LOG") != "" {
		c.Log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", c.Dir[len(c.Dir)-1:])
	}
}

func TestStreamsReachMembers(t *testing.T) {
	for name, edit := range map[string]func(*p2p.Config){
		"TCP":  withDebugLog,
		"QUIC": func(c *p2p.Config) { withDebugLog(c); c.NoQUIC, c.NoTCP = false, true },
	} {
		t.Run(name, func(t *testing.T) {
			c := p2ptest.New(t, 2, edit)
			c.Mesh(1).Handle("echo", func(_ context.Context, s host.Stream) {
				defer s.Close()
				_, _ = io.Copy(s, s)
			})
			s := dial(t, c.Mesh(0), c.Mesh(1).ID(), "echo")
			if s.RemotePeer() != c.Mesh(1).ID() {
				t.Errorf("RemotePeer() = %s, want %s", s.RemotePeer(), c.Mesh(1).ID())
			}
			_, _ = s.Write([]byte("hello"))
			_ = s.CloseWrite()
			got, err := io.ReadAll(s)
			if string(got) != "hello" || err != nil {
				t.Errorf("read %q, %v from the stream; want \"hello\"", got, err)
			}
		})
	}
}

func TestAwaitDirectoryWaitsForAllNodesAfterRestart(t *testing.T) {
	c := p2ptest.New(t, 3, withDebugLog)
	c.WaitConnected()
	for range 10 {
		c.Stop(2)
		began := time.Now()
		m := c.Start(2)
		m.AwaitDirectory(t.Context())
		// AwaitDirectory stops waiting after 3 s.
		if known := m.Directory().Nodes(); len(known) != 3 && time.Since(began) < 3*time.Second {
			t.Fatalf("the directory has %v, want 3 nodes", known)
		}
		c.WaitConnected()
	}
}

// Stopping a daemon during startup is not an error.
func TestRunSucceedsIfCanceledDuringStartup(t *testing.T) {
	c := p2ptest.New(t, 1, withDebugLog)
	c.Stop(0)
	m, err := p2p.New(p2p.Config{Dir: c.Dir(0), Listen: []string{"127.0.0.1:0"}, NoMDNS: true})
	if err != nil {
		t.Fatal(err)
	}
	stopped, stop := context.WithCancel(t.Context())
	stop()
	if err := m.Run(stopped); err != nil {
		t.Error(err)
	}
}

func dial(t *testing.T, m *p2p.Mesh, to identity.PeerID, protocol string) host.Stream {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), p2ptest.Timeout)
	defer cancel()
	s, err := m.Dial(ctx, to, protocol)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func TestDialReturnsSpecificErrors(t *testing.T) {
	c := p2ptest.New(t, 2, withDebugLog)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if _, err := c.Mesh(0).Dial(ctx, c.Mesh(0).ID(), "echo"); !errors.Is(err, host.ErrSelf) {
		t.Errorf("dialling itself: got %v, want ErrSelf", err)
	}
	if _, err := c.Mesh(0).Dial(ctx, c.Mesh(1).ID(), "echo"); !errors.Is(err, host.ErrNoProtocol) {
		t.Errorf("unknown protocol: got %v, want ErrNoProtocol", err)
	}
	gone := c.Mesh(1).ID()
	c.Stop(1)
	if _, err := c.Mesh(0).Dial(ctx, gone, "echo"); !errors.Is(err, host.ErrUnreachable) {
		t.Errorf("dialling a stopped node: got %v, want ErrUnreachable", err)
	}
}

func TestListenerAccepts(t *testing.T) {
	c := p2ptest.New(t, 2, withDebugLog)
	l := c.Mesh(1).Listener("raft")
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = io.WriteString(conn, "from "+conn.RemoteAddr().String())
			_ = conn.Close()
		}
	}()
	s := dial(t, c.Mesh(0), c.Mesh(1).ID(), "raft")
	got, _ := io.ReadAll(s)
	if want := "from " + string(c.Mesh(0).ID()); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept after Close: got %v, want ErrClosed", err)
	}
}

// Concurrent announcements by one leader must not make it step down. The leader announces itself periodically and when
// its voters change, and must not mistake its own announcement for that of a newer leader.
func TestConcurrentAnnounceCallsSucceed(t *testing.T) {
	c := p2ptest.New(t, 1, withDebugLog)
	m := c.Mesh(0)
	l := c.WithLeaderProof(directory.Leadership{Term: 1, Leader: m.ID(), Voters: []identity.PeerID{m.ID()}})
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			for range 20 {
				if err := m.AnnounceLeadership(l); err != nil {
					t.Error(err)
				}
			}
		})
	}
	callers.Wait()
}

func TestLeadershipReachesEveryone(t *testing.T) {
	c := p2ptest.New(t, 4, withDebugLog)
	c.Lead(1, 7, 0, 1, 2)
	for i := range c.Len() {
		p2ptest.Eventually(t, c.Mesh(i), func() bool {
			l, ok := c.Mesh(i).Directory().Leadership()
			return ok && l.Term == 7 && l.Leader == c.Mesh(1).ID() && len(l.Voters) == 3
		})
	}
	late := c.Add()
	p2ptest.Eventually(t, late, func() bool {
		l, ok := late.Directory().Leadership()
		return ok && l.Term == 7
	})
}

func TestEndedDetectsStoppedPeer(t *testing.T) {
	c := p2ptest.New(t, 2, withDebugLog)
	peer := c.Mesh(1).ID()
	if c.Mesh(0).PeerExited(t.Context(), peer) {
		t.Error("Ended() = true for a running peer, want false")
	}
	c.Stop(1)
	p2ptest.Eventually(t, c.Mesh(0), func() bool { return c.Mesh(0).ConnectionType(peer) == "" })
	if !c.Mesh(0).PeerExited(t.Context(), peer) {
		t.Error("Ended() = false for a peer that has exited, want true")
	}
}

func TestListenerKeepsABurstOfStreams(t *testing.T) {
	c := p2ptest.New(t, 2, withDebugLog)
	l := c.Mesh(1).Listener("burst")
	defer l.Close()
	var streams []io.Reader
	for range 100 {
		streams = append(streams, dial(t, c.Mesh(0), c.Mesh(1).ID(), "burst"))
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_, _ = io.WriteString(conn, "accepted") // the reader reports a failure
			_ = conn.Close()
		}
	}()
	for i, s := range streams {
		if got, err := io.ReadAll(s); string(got) != "accepted" {
			t.Fatalf("stream %d: got %q, error %v", i, got, err)
		}
	}
}
