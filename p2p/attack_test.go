package p2p

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"

	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/host/hosttest"
	"muster/p2p/identity"
	"muster/p2p/join"
)

// These tests cover peers that violate the protocols, both with and without a valid certificate.

// lines is a log buffer in which a test can count messages.
type lines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lines) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

// visitor is a test peer that can send arbitrary announcements.
type visitor struct {
	*hosttest.Client
	t *testing.T
}

// intruder returns a visitor that has a valid certificate but does not follow the protocols.
func intruder(t *testing.T, m *Mesh, f *identity.InitResult) visitor {
	t.Helper()
	v := visitor{hosttest.Connect(t, m.host), t}
	v.Authenticate(f)
	// The visitor sends no heartbeats, so mark it as alive for an hour.
	m.directory.RecordHeartbeat(v.Peer, time.Hour, time.Now())
	return v
}

// seal signs an announcement as the visitor, without validating it.
func (v visitor) seal(m *Mesh, a directory.Announcement) []byte {
	v.t.Helper()
	a.Cluster = m.id.Cluster
	if a.Peer == "" {
		a.Peer = v.Peer
	}
	body, err := json.Marshal(a)
	if err != nil {
		v.t.Fatal(err)
	}
	raw, err := identity.SignEnvelopeAs(v.Key, v.Certificate, body)
	if err != nil {
		v.t.Fatal(err)
	}
	return raw
}

// announce sends announcements on a session.
func (v visitor) announce(messages ...[]byte) {
	v.t.Helper()
	s := v.OpenAsMember(sessionProtocol)
	for _, raw := range messages {
		if _, err := s.Write(frame{kind: announcementFrame, announcement: raw}.appendTo(nil)); err != nil {
			v.t.Fatal(err)
		}
	}
}

// founded starts a single-node cluster.
func founded(t *testing.T) (*Mesh, *identity.InitResult) {
	t.Helper()
	return foundedWith(t, io.Discard)
}

// foundedWith is like founded, but writes the mesh's log to log.
func foundedWith(t *testing.T, log io.Writer, prepare ...func(*Mesh)) (*Mesh, *identity.InitResult) {
	t.Helper()
	dir := t.TempDir()
	f, err := identity.Init(dir, identity.InitConfig{Name: "one"})
	if err != nil {
		t.Fatal(err)
	}
	m, err := New(Config{Dir: dir, Listen: []string{"127.0.0.1:0"}, NoMDNS: true, NoQUIC: true, Log: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range prepare {
		f(m)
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
	return m, f
}

// protocols returns all protocols that a mesh serves, including libp2p's own.
func protocols(m *Mesh) []protocol.ID {
	all := m.host.Libp2p().Mux().Protocols()
	slices.Sort(all)
	return all
}

// open reports whether unauthenticated peers may use a protocol. The hello and admission protocols are meant for such
// peers. The identify protocol reveals nothing that the connection does not, and the relay protocol has its own ACL.
func open(m *Mesh, p protocol.ID) bool {
	return p == host.HelloProtocol || p == m.host.Protocol(join.Protocol) || strings.HasPrefix(string(p), "/ipfs/id/") || strings.HasPrefix(string(p), "/libp2p/circuit/")
}

func TestProtocolsRejectUnauthenticatedPeers(t *testing.T) {
	m, _ := founded(t)
	m.Handle("raft/1", func(context.Context, host.Stream) { t.Error("a non-member reached the Raft handler") })
	v := hosttest.Connect(t, m.host)
	for _, p := range protocols(m) {
		if open(m, p) {
			continue
		}
		if !strings.HasPrefix(string(p), "/muster/"+m.id.Cluster+"/") {
			t.Errorf("protocol %s has no access check", p)
			continue
		}
		s := v.Open(p)
		if err := host.ReadStreamStatus(s); err == nil {
			t.Errorf("a non-member was allowed to use protocol %s, want it rejected", p)
		}
	}
	if _, err := client.Reserve(t.Context(), v.Host, peer.AddrInfo{ID: m.self}); err == nil || !strings.Contains(err.Error(), "PERMISSION_DENIED") {
		t.Errorf("relay reservation by a non-member: got %v, want PERMISSION_DENIED", err)
	}
}

// A removed member must not be able to reserve a slot at a relay, and so cannot use relayed connections.
func TestRelayServesOnlyMembers(t *testing.T) {
	m, f := founded(t)
	v := intruder(t, m, f)
	if _, err := client.Reserve(t.Context(), v.Host, peer.AddrInfo{ID: m.self}); err != nil {
		t.Fatalf("relay reservation by a member failed: %v", err)
	}
	m.host.SetRemoved([]identity.PeerID{v.Peer})
	hosttest.Eventually(t, "its connection is closed", func() bool { return v.Network().Connectedness(m.self) != network.Connected })
	v.Reconnect()
	if _, err := client.Reserve(t.Context(), v.Host, peer.AddrInfo{ID: m.self}); err == nil || !strings.Contains(err.Error(), "PERMISSION_DENIED") {
		t.Errorf("relay reservation by a removed member: got %v, want PERMISSION_DENIED", err)
	}
}

// A member sends malformed frames on every protocol. The mesh must keep running, and must allocate almost nothing for
// frames that claim to be large.
func TestMalformedFramesCloseTheirStreams(t *testing.T) {
	m, f := founded(t)
	v := intruder(t, m, f)
	huge := []byte{0xff, 0xff, 0xff, 0xff, '{'}
	for name, raw := range map[string][]byte{
		"huge":         huge,
		"huge varint":  {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01, 'x'},
		"not JSON":     {0, 0, 0, 3, 'x', 'y', 'z'},
		"another type": append([]byte{0, 0, 0, 2}, "[]"...),
		"cut":          {0, 0, 0, 9, '{'},
		"deep":         slices.Concat([]byte{0, 0, 0x20, 0}, bytes.Repeat([]byte{'['}, 0x2000)),
		"nothing":      {},
	} {
		for _, p := range protocols(m) {
			s := v.Open(p)
			_, _ = s.Write(raw) // the stream may already have been reset
			_ = s.CloseWrite()
			if got, err := io.ReadAll(io.LimitReader(s, directory.MaxAnnouncement)); len(got) == directory.MaxAnnouncement {
				t.Errorf("protocol %s answered the malformed frame %q with more than one frame (read error: %v)",
					p, name, err)
			}
			_ = s.Reset()
		}
	}
	_ = v.OpenAsMember(exchangeProtocol)
}

// Forged announcements must be rejected both on a session and in a directory exchange.
func TestForgedAnnouncementsChangeNothing(t *testing.T) {
	m, f := founded(t)
	if err := m.AnnounceLeadership(*warranted(t, f, 5, m.id.Peer)); err != nil {
		t.Fatal(err)
	}
	l, _ := m.directory.Leadership()
	old := m.directory.MissingFromIndex(nil)[0]
	if err := m.AnnounceLeadership(*warranted(t, f, 6, m.id.Peer)); err != nil {
		t.Fatal(err)
	}
	v := intruder(t, m, f)
	now := uint64(time.Now().UnixNano())
	mine := func(l directory.Leadership) directory.Announcement {
		return directory.Announcement{Sequence: now, Leadership: &l}
	}
	forged := mine(directory.Leadership{Term: 9, Leader: m.id.Peer, Voters: []identity.PeerID{m.id.Peer}})
	inOthersName := forged
	inOthersName.Peer = m.id.Peer
	var cut map[string][]byte
	if err := json.Unmarshal(old, &cut); err != nil {
		t.Fatal(err)
	}
	cut["body"] = bytes.Replace(cut["body"], []byte(`"term":5`), []byte(`"term":7`), 1)
	changed, err := json.Marshal(cut)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string][]byte{
		"about the leader, signed by another node":                v.seal(m, forged),
		"in another node's name":                                  v.seal(m, inOthersName),
		"from a member that is not a voter":                       v.seal(m, mine(directory.Leadership{Term: 9, Leader: v.Peer, Voters: []identity.PeerID{v.Peer}})),
		"for an epoch without a mandate":                          v.seal(m, mine(directory.Leadership{Term: 1, Leader: v.Peer, Voters: []identity.PeerID{v.Peer}, Epoch: 3})),
		"that removes the leader":                                 v.seal(m, mine(directory.Leadership{Term: 9, Leader: v.Peer, Voters: []identity.PeerID{v.Peer}, RemovedSum: directory.DigestOf([]byte(`["` + m.id.Peer + `"]`))})),
		"with a term that was altered in transit":                 changed,
		"replayed from an earlier term":                           old,
		"with the highest possible term":                          v.seal(m, mine(directory.Leadership{Term: math.MaxUint64, Leader: v.Peer, Voters: []identity.PeerID{v.Peer}})),
		"that is empty":                                           []byte("{}"),
		"that is garbage":                                         bytes.Repeat([]byte{0xfe}, 1000),
		"that is too big":                                         bytes.Repeat([]byte{' '}, directory.MaxAnnouncement+1),
		"a record in another node's name":                         v.seal(m, directory.Announcement{Peer: m.id.Peer, Sequence: math.MaxUint64, Record: &directory.Record{Name: "taken over"}}),
		"a record whose name contains a terminal escape sequence": v.seal(m, directory.Announcement{Sequence: now, Record: &directory.Record{Name: "\x1b[2J"}}),
	}
	sendable := slices.DeleteFunc(slices.Collect(maps.Values(all)), func(raw []byte) bool {
		return len(raw) > directory.MaxAnnouncement // it would end the session
	})
	honest := v.seal(m, directory.Announcement{Sequence: now, Record: &directory.Record{Name: "honest"}})
	v.announce(append(sendable, honest)...)
	hosttest.Eventually(t, "a valid announcement to be accepted afterwards", func() bool { n, _ := m.directory.Node(v.Peer); return n.Name == "honest" })
	for name, raw := range all {
		if m.handleAnnouncement(v.Peer, raw, viaSession, time.Now()) == nil {
			t.Errorf("a session accepted the forged announcement %q, want it rejected", name)
		}
		s := v.OpenAsMember(exchangeProtocol)
		if err := host.WriteRaw(s, directory.MaxIndex, nil); err != nil {
			t.Fatal(err)
		}
		// Ignore the error, which is expected for the oversized announcement.
		_ = host.WriteRaw(s, directory.MaxAnnouncement, raw)
		_ = s.CloseWrite()
		_, _ = io.Copy(io.Discard, s)
		if now, _ := m.directory.Leadership(); now.Term != 6 || now.Leader != l.Leader || !bytes.Equal(now.RemovedSum, l.RemovedSum) || now.Epoch != 0 {
			t.Errorf("the forged announcement %q changed the leadership to %+v, want it unchanged", name, now)
		}
		if n, _ := m.directory.Node(m.id.Peer); n.Name != "one" && n.Name != "" && strings.Contains(n.Name, "taken") {
			t.Errorf("the forged announcement %q changed the node record to %+v, want it unchanged", name, n)
		}
	}
	if m.host.IsRemoved(m.id.Peer) {
		t.Error("a forged announcement removed the leader from the cluster, want it ignored")
	}
}

// A member that sends invalid data must not fill the log.
func TestInvalidAnnouncementsAreLoggedOnce(t *testing.T) {
	var log lines
	m, f := foundedWith(t, &log)
	v := intruder(t, m, f)
	var junk [][]byte
	for i := range frameBurst - 1 {
		junk = append(junk, slices.Concat(fmt.Appendf(nil, "%d", i), bytes.Repeat([]byte{'x'}, 4000)))
	}
	honest := directory.Announcement{Sequence: uint64(time.Now().UnixNano()), Record: &directory.Record{Name: "honest"}}
	v.announce(append(junk, v.seal(m, honest))...)
	hosttest.Eventually(t, "the last announcement", func() bool { return m.directory.RecordOf(v.Peer) != nil })
	if n := log.count("announcement refused"); n != 1 {
		t.Errorf("the invalid announcements were logged %d times, want once", n)
	}
}

// The number of concurrent directory exchanges per member must be limited.
func TestExchangesPerMemberAreLimited(t *testing.T) {
	m, f := founded(t)
	v := intruder(t, m, f)
	served := 0
	for range 100 {
		s, err := v.TryOpen(m.host.Protocol(exchangeProtocol))
		if err == nil && host.ReadStreamStatus(s) == nil {
			served++ // the handler now blocks waiting for an index
		}
	}
	if served != maxExchangesEach {
		t.Errorf("served %d concurrent directory exchanges for one member, want %d", served, maxExchangesEach)
	}
	v.Disconnect()
}

// warranted returns a leadership announcement with a valid proof of leadership (warrant) from the cluster's CA.
func warranted(t testing.TB, f *identity.InitResult, term uint64, leader identity.PeerID, voters ...identity.PeerID) *directory.Leadership {
	t.Helper()
	w, err := identity.CA{CACertificate: f.CACertificate, CAKey: f.CAKey}.SignLeaderProof(0, term, leader)
	if err != nil {
		t.Fatal(err)
	}
	return &directory.Leadership{Term: term, Leader: leader, Voters: append(voters, leader), Warrant: w}
}

// A node must reject a leadership claim that lacks the CA's signature, even if it knows of no live leader.
func TestLeadershipRequiresValidWarrant(t *testing.T) {
	m, f := founded(t)
	thief, leader := intruder(t, m, f), intruder(t, m, f)
	now := uint64(time.Now().UnixNano())
	tell := func(v visitor, l *directory.Leadership) error {
		now++
		return m.handleAnnouncement(v.Peer, v.seal(m, directory.Announcement{Sequence: now, Leadership: l}), viaSession, time.Now())
	}
	forged := &directory.Leadership{Term: 1 << 50, Leader: thief.Peer, Voters: []identity.PeerID{thief.Peer}}
	if err := tell(thief, forged); !errors.Is(err, identity.ErrNoLeaderProof) {
		t.Errorf("leadership claim without a warrant before any leader is known: got %v, want ErrNoWarrant", err)
	}
	if err := tell(leader, warranted(t, f, 7, leader.Peer)); err != nil {
		t.Fatal(err)
	}
	stolen := warranted(t, f, 8, leader.Peer)
	stolen.Leader, stolen.Voters = thief.Peer, []identity.PeerID{thief.Peer}
	later := warranted(t, f, 7, thief.Peer)
	later.Term = 9
	for name, l := range map[string]*directory.Leadership{
		"without a warrant": forged, "with another node's warrant": stolen, "with the warrant of another term": later,
		"with a self-signed warrant": {Term: 9, Leader: thief.Peer, Voters: []identity.PeerID{thief.Peer}, Warrant: []byte(`{"body":"e30=","signature":""}`)},
	} {
		if err := tell(thief, l); err == nil {
			t.Errorf("a leadership claim %s was accepted, want an error", name)
		}
	}
	if err := tell(leader, warranted(t, f, 7+directory.MaxTermJump+1, leader.Peer)); !errors.Is(err, directory.ErrTermJump) {
		t.Errorf("large jump in the term: got %v, want ErrLeap", err)
	}
	if l, _ := m.directory.Leadership(); l.Leader != leader.Peer || l.Term != 7 {
		t.Errorf("the leader is %s in term %d, want %s in term 7", l.Leader, l.Term, leader.Peer)
	}
}

// A compromised worker that claims leadership is rejected because of the node role in its certificate.
func TestLeadershipFromWorkerRoleIsRejected(t *testing.T) {
	m, f := founded(t)
	m.cfg.MayLead = func(role string) bool { return role != "worker" }
	v := intruder(t, m, f)
	raw, err := identity.SignCertificate(f.CACertificate, f.CAKey, v.Peer, "intruder", "worker", 0)
	if err != nil {
		t.Fatal(err)
	}
	v.Certificate = raw
	err = m.handleAnnouncement(v.Peer, v.seal(m, directory.Announcement{Sequence: 1, Leadership: warranted(t, f, 1, v.Peer)}), viaSession, time.Now())
	if _, known := m.directory.Leadership(); known || !errors.Is(err, identity.ErrNoLeaderProof) {
		t.Errorf("leadership claimed by a worker: got %v, want ErrNoWarrant", err)
	}
}

// The size of an announcement must not grow with the number of removed members.
func TestAnnouncementsStaySmall(t *testing.T) {
	m, f := founded(t)
	l := *warranted(t, f, 1, m.id.Peer)
	for i := range 512 {
		l.Removed = append(l.Removed, identity.PeerID(fmt.Sprintf("12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQ%06d", i)))
	}
	if err := m.AnnounceLeadership(l); err != nil {
		t.Fatal(err)
	}
	_, leadership := m.directory.OwnAnnouncements()
	if size := len(leadership.Raw); size > 4<<10 {
		t.Errorf("with %d removed members the announcement has %d bytes, want at most 4 KiB", len(l.Removed), size)
	}
}

func TestJoinerFramesAreBounded(t *testing.T) {
	m, _ := founded(t)
	v := hosttest.Connect(t, m.host)
	for _, proto := range []protocol.ID{host.HelloProtocol, m.host.Protocol(join.Protocol)} {
		s := v.Open(proto)
		if _, err := s.Write([]byte{0xff, 0xff, 0xff, 0xff, '{'}); err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(s); err == nil && len(got) > 0 {
			t.Errorf("protocol %s responded to a 4 GB frame with %q, want no response", proto, got)
		}
	}
}
