package directory

import (
	"bytes"
	"testing"
	"time"

	"muster/p2p/identity"
)

// founded creates a cluster. It returns the first member's identity and a CA-signed proof that the member leads in term
// 1.
func founded(t testing.TB) (*identity.Identity, []byte) {
	t.Helper()
	dir := t.TempDir()
	f, err := identity.Init(dir, identity.InitConfig{Name: "one"})
	if err != nil {
		t.Fatal(err)
	}
	id, err := identity.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	warrant, err := identity.CA{CACertificate: f.CACertificate, CAKey: f.CAKey}.SignLeaderProof(0, 1, id.Peer)
	if err != nil {
		t.Fatal(err)
	}
	return id, warrant
}

func FuzzAnnouncement(f *testing.F) {
	id, warrant := founded(f)
	a := &Announcement{Sequence: 1, Record: &Record{Name: "n"}, Addresses: []string{"/ip4/1.2.3.4/tcp/1"}}
	if err := a.Sign(id); err != nil {
		f.Fatal(err)
	}
	f.Add(a.Raw)
	l := &Announcement{Sequence: 2, Leadership: &Leadership{Term: 1, Leader: id.Peer, Voters: []identity.PeerID{id.Peer}, Warrant: warrant}}
	if err := l.Sign(id); err != nil {
		f.Fatal(err)
	}
	f.Add(l.Raw)
	f.Add([]byte(`{"body":"e30="}`))
	var known [2][]byte
	for i, raw := range [][]byte{a.Raw, l.Raw} {
		var err error
		if known[i], err = identity.UnverifiedPayload(raw); err != nil {
			f.Fatal(err)
		}
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		got, err := VerifyAnnouncement(id, raw, time.Now())
		if err != nil {
			return
		}
		if body, err := identity.UnverifiedPayload(raw); err != nil || !bytes.Equal(body, known[0]) &&
			!bytes.Equal(body, known[1]) {
			t.Errorf("a forged announcement was accepted: %+v", got)
		}
	})
}

// FuzzPeers checks that loading the file of saved peers enforces its size limits, even if the file has been tampered
// with.
func FuzzPeers(f *testing.F) {
	f.Add([]byte(`{"12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA":["/ip4/1.2.3.4/tcp/1","x"]}`))
	f.Add([]byte(`[]`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		known, err := readPeers(raw)
		if err == nil && len(known) > MaxSavedPeers {
			t.Errorf("read %d peers, want at most %d", len(known), MaxSavedPeers)
		}
		for _, addrs := range known {
			if len(addrs) > MaxAddresses {
				t.Errorf("a peer has %d addresses, want at most %d", len(addrs), MaxAddresses)
			}
		}
	})
}
