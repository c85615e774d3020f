package p2p_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/p2p"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
	"muster/p2p/join"
	"muster/p2p/p2ptest"
)

// journal is a log buffer that a test can read while it is being written.
type journal struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.b.Write(p)
}

func (j *journal) count(text string) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Count(j.b.String(), text)
}

func (j *journal) log() *slog.Logger { return slog.New(slog.NewTextHandler(j, nil)) }

func (j *journal) eventually(t *testing.T, text string) {
	t.Helper()
	for deadline := time.Now().Add(p2ptest.Timeout); j.count(text) == 0; {
		if time.Now().After(deadline) {
			j.mu.Lock()
			defer j.mu.Unlock()
			t.Fatalf("%q is not in the log:\n%s", text, j.b.String())
		}
		time.Sleep(time.Millisecond) // polling interval
	}
}

func tokenFor(c *p2ptest.Cluster, at ...int) identity.Token {
	var addrs []string
	for _, i := range at {
		addrs = append(addrs, c.Mesh(i).Token().Addresses[0])
	}
	return identity.NewToken(c.InitResult.CACertificate, c.InitResult.Secret, addrs)
}

func joinConfig() join.Config {
	return join.Config{Name: "newcomer", NoMDNS: true, NoQUIC: true, Timeout: 10 * time.Second}
}

func run(t *testing.T, cfg p2p.Config) *p2p.Mesh {
	t.Helper()
	if len(cfg.Listen) == 0 {
		cfg.Listen = []string{"127.0.0.1:0"}
	}
	cfg.NoMDNS = true
	m, err := p2p.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- m.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	<-m.Ready()
	return m
}

// runUntil is like run, but lets the test stop the mesh early. The channel receives the result of Run.
func runUntil(t *testing.T, cfg p2p.Config) (ended <-chan error, stop func()) {
	t.Helper()
	cfg.Listen, cfg.NoMDNS = []string{"127.0.0.1:0"}, true
	m, err := p2p.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	done := make(chan error, 1)
	go func() { done <- m.Run(ctx) }()
	<-m.Ready()
	return done, cancel
}

func TestJoinThroughAMemberThatDoesNotLead(t *testing.T) {
	c := p2ptest.New(t, 2, withDebugLog)
	c.Lead(0, 1)
	p2ptest.Eventually(t, c.Mesh(1), func() bool { _, ok := c.Mesh(1).Directory().Leadership(); return ok })
	dir := t.TempDir()
	if err := join.Join(t.Context(), dir, tokenFor(c, 1).String(), joinConfig()); err != nil {
		t.Fatal(err)
	}
	if err := join.Join(t.Context(), dir, tokenFor(c, 1).String(), joinConfig()); !errors.Is(err, identity.ErrHasIdentity) {
		t.Errorf("second join: got %v, want ErrHasIdentity", err)
	}
	// The files that Join wrote are enough to find the other members and the leader.
	m := run(t, p2p.Config{Dir: dir})
	p2ptest.Eventually(t, m, func() bool {
		l, ok := m.Directory().Leadership()
		return ok && l.Leader == c.Mesh(0).ID() && len(m.Directory().Nodes()) == 3
	})
	for i := range 2 {
		p2ptest.Eventually(t, c.Mesh(i), func() bool {
			n, ok := c.Mesh(i).Directory().Node(m.ID())
			return ok && n.Alive && n.Name == "newcomer"
		})
	}
	if got := m.Token(); got.Digest != c.Mesh(0).Token().Digest || bytes.Equal(got.Secret, c.InitResult.Secret) {
		t.Error("want the new member's token to have the cluster's digest but not its secret")
	}
}

func TestJoinReportsMembersWithTheSameName(t *testing.T) {
	c := p2ptest.New(t, 1, withDebugLog)
	c.Lead(0, 1)
	existing, _ := c.Mesh(0).Directory().Node(c.Mesh(0).ID())
	for name, want := range map[string]int{existing.Name: 1, "unique": 0} {
		var got []join.NameConflict
		cfg := joinConfig()
		cfg.Name, cfg.OnNameConflict = name, func(n join.NameConflict) { got = append(got, n) }
		if err := join.Join(t.Context(), t.TempDir(), tokenFor(c, 0).String(), cfg); err != nil {
			t.Fatal(err)
		}
		if len(got) != want || want == 1 && got[0].Peer != existing.Peer {
			t.Errorf("joining as %q reported these members with the same name: %+v, want %d", name, got, want)
		}
	}
}

func TestJoinWaitsForALeader(t *testing.T) {
	c := p2ptest.New(t, 1, withDebugLog)
	joined := make(chan error, 1)
	go func() {
		joined <- join.Join(context.Background(), filepath.Join(t.TempDir(), "n"), tokenFor(c, 0).String(), joinConfig())
	}()
	c.Lead(0, 1)
	if err := <-joined; err != nil {
		t.Error(err)
	}
}

func TestWrongTokenIsRefusedOnBothSides(t *testing.T) {
	var j journal
	c := p2ptest.New(t, 2, func(cfg *p2p.Config) { cfg.Log = j.log() })
	c.Lead(0, 1)
	token := tokenFor(c, 1)
	token.Secret = bytes.Repeat([]byte{7}, len(token.Secret))
	dir := t.TempDir()
	err := join.Join(t.Context(), dir, token.String(), joinConfig())
	if !errors.Is(err, identity.ErrTokenRefused) || !strings.Contains(err.Error(), "join token refused: wrong secret") {
		t.Errorf("the joining node got %v, want a wrong-secret error", err)
	}
	j.eventually(t, "join token refused: wrong secret")
	if _, err := os.Stat(filepath.Join(dir, "membership.json")); err == nil {
		t.Error("a node whose join was rejected wrote membership.json, want no such file")
	}
}

func TestFailedJoinsAreRateLimited(t *testing.T) {
	c := p2ptest.New(t, 1, withDebugLog)
	c.Lead(0, 1)
	joinWith := func(secret []byte) error {
		token := tokenFor(c, 0)
		token.Secret = secret
		return join.Join(t.Context(), filepath.Join(t.TempDir(), "n"), token.String(), joinConfig())
	}
	wrong := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, len(c.InitResult.Secret)) }
	for i := range 12 {
		err := joinWith(wrong(0))
		if !errors.Is(err, identity.ErrTokenRefused) || strings.Contains(err.Error(), "too many") != (i >= 10) {
			t.Fatalf("join attempt %d with the same wrong token returned %v, want a rejection, rate limited from "+
				"attempt 10", i, err)
		}
	}
	// Machines with an outdated token must not block other machines that share their address and have a valid token.
	if err := joinWith(c.InitResult.Secret); err != nil {
		t.Fatalf("joining with the correct token failed: %v", err)
	}
	for i := 1; i < 12; i++ {
		err := joinWith(wrong(i))
		if !errors.Is(err, identity.ErrTokenRefused) || strings.Contains(err.Error(), "too many") != (i >= 10) {
			t.Fatalf("joining with wrong token %d returned %v, want a rejection, rate limited from token 10", i, err)
		}
	}
	// An address that guesses tokens is blocked, even if it then presents the right token.
	if err := joinWith(c.InitResult.Secret); err == nil || !strings.Contains(err.Error(), "too many") {
		t.Errorf("joining with the correct token after many wrong ones returned %v, want a rate limit error", err)
	}
}

// slowAdmitter holds all requests until release is closed.
type slowAdmitter struct {
	join.Admitter
	entered, release chan struct{}
}

func (a slowAdmitter) Admit(ctx context.Context, r identity.AdmitRequest) ([]byte, error) {
	a.entered <- struct{}{}
	<-a.release
	return a.Admitter.Admit(ctx, r)
}

// notifyingWriter is a log writer that closes a channel once the given text has been logged count times.
type notifyingWriter struct {
	text  string
	count int
	seen  chan struct{}
}

func (w *notifyingWriter) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(w.text)) {
		if w.count--; w.count == 0 {
			close(w.seen)
		}
	}
	return len(line), nil
}

func TestJoinOutlastsItsTimeoutWhileTheMemberIsBusy(t *testing.T) {
	const slots = 32 // concurrent join requests that a member accepts from one address
	c := p2ptest.New(t, 1, withDebugLog)
	c.Lead(0, 1)
	a := slowAdmitter{c.Admitter(), make(chan struct{}, 10*slots), make(chan struct{})}
	c.Mesh(0).SetAdmitter(a)
	joined := make(chan error, slots+1)
	start := func(cfg join.Config) {
		dir, token := t.TempDir(), tokenFor(c, 0).String()
		go func() { joined <- join.Join(t.Context(), dir, token, cfg) }()
	}
	cfg := joinConfig()
	cfg.Timeout = time.Minute
	for range slots {
		start(cfg)
		<-a.entered
	}
	// Wait for 11 attempts, which proves that the join outlasted its timeout. The first ten retry delays add up to more
	// than the timeout: at least 0.1 s, 0.2 s, and then 0.25 s each.
	busy := &notifyingWriter{text: "member is busy", count: 11, seen: make(chan struct{})}
	cfg.Timeout, cfg.Log = 2*time.Second, slog.New(slog.NewTextHandler(busy, nil))
	start(cfg)
	select {
	case <-busy.seen:
	case err := <-joined:
		t.Errorf("Join() returned %v while the member was busy, want it to keep retrying", err)
		joined <- nil
	}
	close(a.release)
	for range slots + 1 {
		if err := <-joined; err != nil {
			t.Error(err)
		}
	}
}

type spy struct{ asked chan identity.AdmitRequest }

func (s spy) Admit(_ context.Context, r identity.AdmitRequest) ([]byte, error) {
	s.asked <- r
	return nil, errors.New("no")
}

func (s spy) Renew(context.Context, identity.PeerID) ([]byte, error) { return nil, errors.New("no") }

func TestSecretIsNotShownToAnotherCluster(t *testing.T) {
	ours, theirs := p2ptest.New(t, 1, withDebugLog), p2ptest.New(t, 1, withDebugLog)
	theirs.Lead(0, 1)
	s := spy{make(chan identity.AdmitRequest, 16)}
	theirs.Mesh(0).SetAdmitter(s)
	cfg := joinConfig()
	token := identity.NewToken(ours.InitResult.CACertificate, ours.InitResult.Secret, theirs.Mesh(0).Token().Addresses)
	err := join.Join(t.Context(), t.TempDir(), token.String(), cfg)
	if !errors.Is(err, identity.ErrOtherCluster) {
		t.Errorf("joining another cluster returned %v, want ErrOtherCluster", err)
	}
	if len(s.asked) > 0 {
		t.Errorf("another cluster received the join request %+v, want it to receive none", <-s.asked)
	}
}

func TestClustersDoNotMix(t *testing.T) {
	var a, b journal
	ours := p2ptest.New(t, 1, func(cfg *p2p.Config) { cfg.Log = a.log() })
	theirs := p2ptest.New(t, 1, func(cfg *p2p.Config) {
		cfg.Log = b.log()
		cfg.Bootstrap = ours.Mesh(0).Token().Addresses
	})
	a.eventually(t, "belongs to another cluster")
	b.eventually(t, "belongs to another cluster")
	_, err := theirs.Mesh(0).Dial(t.Context(), ours.Mesh(0).ID(), "echo")
	if !errors.Is(err, identity.ErrOtherCluster) && !errors.Is(err, host.ErrUnreachable) {
		t.Errorf("dialing a node of another cluster returned %v, want ErrOtherCluster or ErrUnreachable", err)
	}
	for _, c := range []*p2ptest.Cluster{ours, theirs} {
		if n := len(c.Mesh(0).Directory().Nodes()); n != 1 {
			t.Errorf("the directory has %d nodes, want 1", n)
		}
	}
	if n := a.count("belongs to another cluster"); n > 2 {
		t.Errorf("\"belongs to another cluster\" was logged %d times, want at most 2", n)
	}
}

func TestRestartKeepsIdentity(t *testing.T) {
	c := p2ptest.New(t, 2, withDebugLog)
	before := c.Mesh(1).ID()
	c.Stop(1)
	p2ptest.Eventually(t, c.Mesh(0), func() bool {
		n, ok := c.Mesh(0).Directory().Node(before)
		return ok && !n.Alive
	})
	m := c.Start(1)
	if m.ID() != before {
		t.Errorf("the node's peer ID is %s, want %s", m.ID(), before)
	}
	c.WaitConnected()
}

func TestRemovedMemberIsRefused(t *testing.T) {
	var j journal
	c := p2ptest.New(t, 3, func(cfg *p2p.Config) { cfg.Log = j.log() })
	gone := c.Mesh(2).ID()
	l := directory.Leadership{Term: 1, Leader: c.Mesh(0).ID(), Voters: []identity.PeerID{c.Mesh(0).ID()}, Removed: []identity.PeerID{gone}}
	c.Announce(0, l)
	for i := range 2 {
		p2ptest.Eventually(t, c.Mesh(i), func() bool { _, known := c.Mesh(i).Directory().Node(gone); return !known })
		if _, err := c.Mesh(i).Dial(t.Context(), gone, "echo"); err == nil {
			t.Error("dialing a removed member succeeded, want an error")
		}
	}
	c.Stop(2)
	c.Start(2)
	j.eventually(t, "was removed from the cluster")
	if _, err := c.Mesh(2).Dial(t.Context(), c.Mesh(0).ID(), "echo"); !errors.Is(err, host.ErrRemoved) {
		t.Errorf("the removed member got %v, want ErrRemoved", err)
	}
}

func TestIdentityIsCreatedOnce(t *testing.T) {
	dir := t.TempDir()
	if _, err := p2p.New(p2p.Config{Dir: dir}); !errors.Is(err, identity.ErrNoIdentity) {
		t.Errorf("mesh without an identity: got %v, want ErrNoIdentity", err)
	}
	f, err := identity.Init(dir, identity.InitConfig{Cluster: "prod", Name: "one"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := identity.Init(dir, identity.InitConfig{Name: "one"}); !errors.Is(err, identity.ErrHasIdentity) {
		t.Errorf("second Init: got %v, want ErrHasIdentity", err)
	}
	c, err := identity.LoadCertificate(dir)
	if err != nil || c.Name != "one" || c.Cluster != f.ClusterID || c.Peer != f.Peer {
		t.Errorf("loaded certificate %+v (error %v), want the founding node's certificate", c, err)
	}
	m, err := identity.LoadMembership(dir)
	token := identity.NewToken(m.CACertificate, f.Secret, []string{"10.0.0.1:5055"})
	if err != nil || token.Cluster() != f.ClusterID {
		t.Errorf("loaded token %+v (error %v), want the cluster's ID", token, err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if info, err := e.Info(); err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("file %s has mode %v (error %v), want access for its owner only", e.Name(), info.Mode(), err)
		}
	}
}
