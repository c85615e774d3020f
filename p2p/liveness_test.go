package p2p_test

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/p2p"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/p2p/join"
	"muster/p2p/p2ptest"
)

// joinSubprocess adds a node that runs in its own process to the cluster.
func joinSubprocess(t *testing.T, c *p2ptest.Cluster, env ...string) (*exec.Cmd, identity.PeerID) {
	t.Helper()
	dir := t.TempDir()
	cfg := joinConfig()
	for _, e := range env {
		if e == "P2P_TEST_QUIC=1" {
			cfg.NoQUIC, cfg.NoTCP = false, true
		}
	}
	if err := join.Join(t.Context(), dir, tokenFor(c, 0).String(), cfg); err != nil {
		t.Fatal(err)
	}
	cmd := process(t, dir, env...)
	self, err := identity.LoadCertificate(dir)
	if err != nil {
		t.Fatal(err)
	}
	awaitAlive(t, c.Mesh(0), self.Peer, true)
	return cmd, self.Peer
}

// process runs the member in dir as a subprocess.
func process(t *testing.T, dir string, env ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(append(os.Environ(), childDir+"="+dir), env...)
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGCONT)
		_ = stdin.Close()
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // returns an error because the process was killed
	})
	return cmd
}

// freeze sends SIGSTOP to a process and waits until all its threads have stopped.
func freeze(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if err := cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	var status syscall.WaitStatus
	if _, err := syscall.Wait4(cmd.Process.Pid, &status, syscall.WUNTRACED, nil); err != nil || !status.Stopped() {
		t.Fatalf("the process did not stop: %v, %v", status, err)
	}
}

func awaitAlive(t *testing.T, m *p2p.Mesh, p identity.PeerID, alive bool) time.Duration {
	t.Helper()
	began := time.Now()
	p2ptest.Eventually(t, m, func() bool {
		n, ok := m.Directory().Node(p)
		return ok && n.Alive == alive
	})
	return time.Since(began)
}

func TestFrozenAndKilledPeersAreNoticed_Long(t *testing.T) {
	for _, tc := range []struct {
		name string
		edit func(*p2p.Config)
		env  []string
	}{
		{name: "TCP", edit: func(c *p2p.Config) {
			withDebugLog(c)
			c.AliveTimeout, c.NegotiationTimeout = 2*time.Second, 2*time.Second
		}},
		{name: "QUIC", edit: func(c *p2p.Config) {
			withDebugLog(c)
			c.NoQUIC, c.NoTCP, c.AliveTimeout, c.NegotiationTimeout = false, true, 2*time.Second, 2*time.Second
		}, env: []string{"P2P_TEST_QUIC=1"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			c := p2ptest.New(t, 1, tc.edit)
			c.Lead(0, 1)
			cmd, p := joinSubprocess(t, c, tc.env...)
			m := c.Mesh(0)
			_ = dial(t, m, p, "echo").Close()

			freeze(t, cmd)
			began := time.Now()
			if _, err := m.Dial(context.Background(), p, "echo"); !errors.Is(err, host.ErrUnreachable) {
				t.Errorf("dialling a frozen peer: got %v, want ErrUnreachable", err)
			}
			if took := time.Since(began); took > 4*time.Second {
				t.Errorf("dialing a frozen peer took %s, want at most 4s", took)
			}
			awaitAlive(t, m, p, false)
			t.Logf("detected the frozen peer after %s", time.Since(began))

			_ = cmd.Process.Signal(syscall.SIGCONT)
			t.Logf("detected the resumed peer after %s", awaitAlive(t, m, p, true))

			_ = cmd.Process.Kill()
			t.Logf("detected the killed peer after %s", awaitAlive(t, m, p, false))
		})
	}
}

// A connection that is carrying data must stay open even if its heartbeats get no response. On a slow link, heartbeats
// can be stuck behind a large transfer.
func TestBusyConnectionSurvivesMissedHeartbeats_Long(t *testing.T) {
	t.Parallel()
	const alive = 2 * time.Second
	c := p2ptest.New(t, 2, func(c *p2p.Config) { withDebugLog(c); c.AliveTimeout = alive })
	for i := range 2 {
		c.Mesh(i).Handle("session/1", func(_ context.Context, s host.Stream) { _, _ = io.Copy(io.Discard, s); _ = s.Reset() })
	}
	c.Mesh(1).Handle("echo", func(_ context.Context, s host.Stream) { _, _ = io.Copy(s, s); _ = s.Reset() })
	c.Mesh(0).Disconnect(c.Mesh(1).ID()) // also closes the heartbeat stream that the original handler serves
	c.WaitConnected()
	s := dial(t, c.Mesh(0), c.Mesh(1).ID(), "echo")
	tick := time.NewTicker(alive / 20)
	defer tick.Stop()
	for began := time.Now(); time.Since(began) < 4*alive; <-tick.C {
		_, err := s.Write([]byte{1})
		if err == nil {
			_, err = s.Read(make([]byte, 1))
		}
		if err != nil {
			t.Fatalf("the busy stream failed after %v, want it to stay open: %v", time.Since(began), err)
		}
	}
	expectBroken(t, "a connection that no longer carries data", s)
}

// A new handshake from a connected peer must replace the peer's old connections. Over QUIC, it is the only sign that
// the peer has restarted.
func TestRestartedPeerIsReachedPromptly(t *testing.T) {
	c := p2ptest.New(t, 1, func(c *p2p.Config) {
		withDebugLog(c)
		c.NoQUIC, c.NoTCP, c.AliveTimeout = false, true, time.Minute
	})
	c.Lead(0, 1)
	cmd, p := joinSubprocess(t, c, "P2P_TEST_QUIC=1")
	m := c.Mesh(0)
	for range 8 { // libp2p prefers the connection with the most streams
		dial(t, m, p, "echo")
	}
	<-time.After(1200 * time.Millisecond) // longer than the window for simultaneous dials
	_ = cmd.Process.Kill()
	dir := strings.TrimPrefix(cmd.Env[len(cmd.Env)-2], childDir+"=")
	process(t, dir, "P2P_TEST_QUIC=1")
	began := time.Now()
	for {
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		s, err := m.Dial(ctx, p, "echo")
		cancel()
		if err == nil {
			_ = s.Close()
			t.Logf("reconnected after %s", time.Since(began))
			return
		}
		if time.Since(began) > 10*time.Second {
			t.Fatalf("failed to reach a restarted peer: %v", err)
		}
	}
}

func TestPartitionIsNoticedAndHeals(t *testing.T) {
	c := p2ptest.New(t, 4, withDebugLog)
	c.Lead(0, 1, 0, 1, 2)
	for i := range 4 {
		p2ptest.Eventually(t, c.Mesh(i), func() bool { _, ok := c.Mesh(i).Directory().Leadership(); return ok })
	}
	c.Partition([]int{0}, []int{1, 2, 3})
	awaitAlive(t, c.Mesh(1), c.Mesh(0).ID(), false)
	awaitAlive(t, c.Mesh(0), c.Mesh(3).ID(), false)
	c.Lead(1, 2, 0, 1, 2)
	for _, i := range []int{2, 3} {
		p2ptest.Eventually(t, c.Mesh(i), func() bool {
			l, _ := c.Mesh(i).Directory().Leadership()
			return l.Term == 2
		})
	}
	if l, _ := c.Mesh(0).Directory().Leadership(); l.Term != 1 {
		t.Errorf("the partitioned leader is at term %d, want 1", l.Term)
	}
	c.Heal()
	c.WaitConnected()
	p2ptest.Eventually(t, c.Mesh(0), func() bool {
		l, _ := c.Mesh(0).Directory().Leadership()
		return l.Term == 2 && l.Leader == c.Mesh(1).ID()
	})
	if err := c.Mesh(0).AnnounceLeadership(c.WithLeaderProof(directory.Leadership{Term: 1, Leader: c.Mesh(0).ID(), Voters: []identity.PeerID{c.Mesh(0).ID()}})); err == nil {
		t.Error("a deposed leader announced its old term successfully, want an error")
	}
}

func TestManyStreamsToOnePeer(t *testing.T) {
	c := p2ptest.New(t, 2, withDebugLog)
	hold := make(chan struct{})
	c.Mesh(1).Handle("hold", func(ctx context.Context, s host.Stream) {
		defer s.Close()
		select {
		case <-hold:
		case <-ctx.Done():
		}
	})
	defer close(hold)
	for range 600 { // libp2p's default limits reject the 151st stream
		dial(t, c.Mesh(0), c.Mesh(1).ID(), "hold")
	}
}

func TestRecordsReachEveryone(t *testing.T) {
	c := p2ptest.New(t, 3, withDebugLog)
	r := directory.Record{Name: "renamed", API: "127.0.0.1:5050", AgentAPI: "127.0.0.1:5051", Version: "1", Labels: map[string]string{"zone": "a"}}
	if err := c.Mesh(2).Publish(r); err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		p2ptest.Eventually(t, c.Mesh(i), func() bool {
			n, ok := c.Mesh(i).Directory().Node(c.Mesh(2).ID())
			return ok && n.Name == "renamed" && n.API == r.API && n.AgentAPI == r.AgentAPI && n.Labels["zone"] == "a" && len(n.Addresses) > 0
		})
	}
}
