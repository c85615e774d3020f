package host

import (
	"fmt"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"muster/p2p/identity"
)

func TestPeerWithExpiredCertificateIsNotMember(t *testing.T) {
	dir := t.TempDir()
	if _, err := identity.Init(dir, identity.InitConfig{Name: "one"}); err != nil {
		t.Fatal(err)
	}
	id, err := identity.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	r := newRoster(id)
	now := time.Now()
	p := peer.ID("p")
	r.admit(p, &identity.Certificate{Peer: "x", NotBefore: now, NotAfter: now.Add(time.Minute)})
	if !r.member(p, now.Add(time.Second)) || r.member(p, now.Add(2*time.Minute)) {
		t.Error("expected a peer to be a member until its certificate expires, and not afterwards")
	}
}

func TestUnauthenticatedConnectionsAreLimited(t *testing.T) {
	var u unauthenticatedConns
	known := func(p peer.ID) bool { return p[0] == 'm' }
	add := func(kind string, i int, from string) bool {
		return u.add(fmt.Sprint(kind, i), caller{peer.ID(fmt.Sprint(kind, i)), from}, known)
	}
	for i := range maxUnprovenEach {
		if !add("s", i, "1.1.1.1") {
			t.Fatalf("unauthenticated connection %d was rejected, want it accepted below the limit", i)
		}
	}
	if add("t", 0, "1.1.1.1") {
		t.Error("a connection over the per-address limit was accepted, want it rejected")
	}
	for i := range maxUnproven - maxUnprovenEach {
		if !add("u", i, fmt.Sprint("2.2.2.", i%100)) {
			t.Fatalf("connection %d from another address was rejected, want it accepted", i)
		}
	}
	if add("v", 0, "3.3.3.3") {
		t.Error("a non-member's connection over the total limit was accepted, want it rejected")
	}
	if !add("m", 0, "1.1.1.1") {
		t.Error("a member's connection was rejected because non-members reached their limit, want it accepted")
	}
	u.drop("u0")
	if !add("v", 0, "3.3.3.3") {
		t.Error("a connection was rejected although a slot was freed")
	}
	known = func(p peer.ID) bool { return p[0] == 'm' || p[0] == 's' } // the "s" peers have now authenticated
	if !add("t", 0, "1.1.1.1") {
		t.Error("a non-member's connection was rejected, want members' connections not to count against its limit")
	}
}

func TestRosterEvictsRemovedMembers(t *testing.T) {
	r := newRoster(nil)
	for _, p := range []peer.ID{"kept", "removed"} {
		r.admit(p, &identity.Certificate{Peer: identity.PeerID(p)})
		r.processes[p] = processes{current: 1}
	}
	r.remove([]identity.PeerID{"removed", "unknown"})
	if len(r.members) != 1 || len(r.ids) != 1 || len(r.processes) != 1 || r.idOf("kept") == "" {
		t.Errorf("got %v, %v and %v, want only the remaining member", r.members, r.ids, r.processes)
	}
}
