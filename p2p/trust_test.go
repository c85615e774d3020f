package p2p_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/p2p"
	"muster/p2p/directory"
	"muster/p2p/identity"
	"muster/p2p/join"
	"muster/p2p/p2ptest"
)

// rotation drives a CA rotation in a cluster whose first node is the leader.
type rotation struct {
	*p2ptest.Cluster
	t          *testing.T
	old, next  identity.CA
	leadership directory.Leadership
}

func beginRotation(t *testing.T, c *p2ptest.Cluster) *rotation {
	t.Helper()
	first := c.Mesh(0).ID()
	ch := &rotation{
		Cluster: c, t: t, old: identity.CA{CACertificate: c.InitResult.CACertificate, CAKey: c.InitResult.CAKey},
		leadership: directory.Leadership{Term: 1, Leader: first, Voters: []identity.PeerID{first}},
	}
	c.Mesh(0).SetAdmitter(c.Admitter())
	var err error
	if ch.next, ch.leadership.Handover, err = ch.old.NewSuccessor(); err != nil {
		t.Fatal(err)
	}
	ch.announce()
	return ch
}

func (c *rotation) announce() {
	c.t.Helper()
	issuing := c.old
	if c.leadership.Issuing > 0 {
		issuing = c.next
	}
	var err error
	if c.leadership.Warrant, err = issuing.SignLeaderProof(0, c.leadership.Term, c.leadership.Leader); err != nil {
		c.t.Fatal(err)
	}
	if err := c.Mesh(0).AnnounceLeadership(c.leadership); err != nil {
		c.t.Fatal(err)
	}
}

func (c *rotation) issue() {
	c.t.Helper()
	c.Mesh(0).SetAdmitter(c.AdmitterOf(c.next))
	c.leadership.Issuing = 1
	c.announce()
}

func (c *rotation) retire() {
	c.t.Helper()
	var err error
	if c.leadership.Retirement, err = c.next.Retire(); err != nil {
		c.t.Fatal(err)
	}
	c.announce()
}

// all waits until the leader considers the given nodes alive and the predicate ok holds for each node.
func (c *rotation) all(ok func(directory.Node) bool, nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		p := c.Mesh(i).ID()
		p2ptest.Eventually(c.t, c.Mesh(0), func() bool {
			n, known := c.Mesh(0).Directory().Node(p)
			return known && n.Alive && ok(n)
		})
	}
}

func trustsNextCA(n directory.Node) bool { return n.Trusts == 1 }
func renewed(n directory.Node) bool      { return n.Signer == 1 }

// token returns a join token with the cluster's original secret and the given CA.
func (c *rotation) token(a identity.CA) string {
	return identity.NewToken(a.CACertificate, c.InitResult.Secret, c.Mesh(0).Token().Addresses[:1]).String()
}

func TestCARotationWithRunningMembers(t *testing.T) {
	c := p2ptest.New(t, 4, withDebugLog)
	cluster := c.Mesh(0).ClusterID()
	away := filepath.Join(t.TempDir(), "away")
	c.Stop(3) // node 3 restarts later, while both CAs are trusted
	ch := beginRotation(t, c)
	ch.all(trustsNextCA, 0, 1, 2)
	ch.issue()
	ch.all(renewed, 0, 1, 2)
	c.Start(3)
	ch.all(renewed, 3)
	c.WaitConnected()

	// During the rotation, tokens for either CA are accepted, and the new CA issues the certificate.
	for name, token := range map[string]string{"old": ch.token(ch.old), "new": ch.token(ch.next)} {
		dir := filepath.Join(t.TempDir(), name)
		if err := join.Join(t.Context(), dir, token, joinConfig()); err != nil {
			t.Fatalf("joining with a token of the %s CA failed: %v", name, err)
		}
		if ok, err := identity.TrustsCA(dir, ch.next); !ok || err != nil {
			t.Errorf("a node that joined with a token of the %s CA does not trust the new CA: %v", name, err)
		}
	}
	// A node that was offline during the whole rotation still has its old certificate.
	if err := os.CopyFS(away, os.DirFS(lateMember(t, c))); err != nil {
		t.Fatal(err)
	}
	ch.retire()
	for i := range 4 {
		p2ptest.Eventually(t, c.Mesh(i), func() bool { l, _ := c.Mesh(i).Directory().Leadership(); return len(l.Retirement) > 0 })
	}
	c.Stop(1)
	c.Start(1) // the node must have stored the new trust state
	c.WaitConnected()
	if got := c.Mesh(1).ClusterID(); got != cluster {
		t.Errorf("the cluster ID is %s, want %s", got, cluster)
	}

	if err := join.Join(t.Context(), t.TempDir(), ch.token(ch.old), joinConfig()); err == nil || !strings.Contains(err.Error(), "CA of cluster") {
		t.Errorf("joining with a token from before the rotation: got %v, want a CA error", err)
	}
	var j journal
	m, err := identity.LoadCertificate(away)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := runUntil(t, p2p.Config{Dir: away, Bootstrap: c.Mesh(0).Token().Addresses, NoQUIC: true, Log: j.log()})
	j.eventually(t, "has retired; rejoin with a new token")
	stop()
	<-ctx
	if err := join.Join(t.Context(), away, ch.token(ch.old), joinConfig()); !errors.Is(err, identity.ErrHasIdentity) {
		t.Errorf("rejoining with an old token: got %v, want ErrHasIdentity", err)
	}
	if err := join.Join(t.Context(), away, ch.token(ch.next), joinConfig()); err != nil {
		t.Fatal(err)
	}
	again := run(t, p2p.Config{Dir: away, NoQUIC: true})
	if again.ID() != m.Peer {
		t.Errorf("the node's peer ID is %s, want %s", again.ID(), m.Peer)
	}
	p2ptest.Eventually(t, c.Mesh(0), func() bool { n, ok := c.Mesh(0).Directory().Node(m.Peer); return ok && n.Alive })
}

// lateMember returns the directory of a new member whose certificate is from the cluster's first CA.
func lateMember(t *testing.T, c *p2ptest.Cluster) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "late")
	peer, err := identity.Prepare(dir)
	if err != nil {
		t.Fatal(err)
	}
	f := c.InitResult
	certificate, err := identity.SignCertificate(f.CACertificate, f.CAKey, peer, "late", "", 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := identity.Install(dir, identity.Membership{CACertificate: f.CACertificate, Certificate: certificate}); err != nil {
		t.Fatal(err)
	}
	return dir
}

// Neither a leader without the CA key nor another cluster's CA can rotate the CA.
func TestCARotationRequiresCASignature(t *testing.T) {
	c, other := p2ptest.New(t, 2, withDebugLog), p2ptest.New(t, 1, withDebugLog)
	ours := identity.CA{CACertificate: c.InitResult.CACertificate, CAKey: c.InitResult.CAKey}
	theirs := identity.CA{CACertificate: other.InitResult.CACertificate, CAKey: other.InitResult.CAKey}
	first := c.Mesh(0).ID()
	_, foreign, err := theirs.NewSuccessor()
	if err != nil {
		t.Fatal(err)
	}
	// Sign with a member's key instead of the CA's.
	raw, err := os.ReadFile(filepath.Join(c.Dir(1), "node.key"))
	if err != nil {
		t.Fatal(err)
	}
	_, usurped, err := identity.CA{CACertificate: ours.CACertificate, CAKey: raw}.NewSuccessor()
	if err != nil {
		t.Fatal(err)
	}
	early, err := theirs.Retire()
	if err != nil {
		t.Fatal(err)
	}
	for i, l := range []directory.Leadership{{Handover: foreign}, {Handover: usurped}, {Handover: []byte("{}")}, {Handover: usurped, Issuing: 1}, {Retirement: early}} {
		l.Term, l.Leader, l.Voters = uint64(i+1), first, []identity.PeerID{first}
		c.Announce(0, l)
		p2ptest.Eventually(t, c.Mesh(1), func() bool { received, _ := c.Mesh(1).Directory().Leadership(); return received.Term == l.Term })
	}
	c.WaitConnected()
	for i := range 2 {
		for _, n := range c.Mesh(i).Directory().Nodes() {
			if n.Trusts != 0 || n.Signer != 0 {
				t.Errorf("node %s trusts CA number %d, want it to still use CA number 0", n.Name, n.Trusts)
			}
		}
	}
}
