package directory

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"muster/p2p/identity"
)

// The file must keep the format that the first release reads and writes.
func TestSavedLeadershipFormatIsStable(t *testing.T) {
	dir := t.TempDir()
	const kept = `{"electors":["a","b"],"removed":["c"]}`
	if err := os.WriteFile(filepath.Join(dir, "heard.json"), []byte(kept), 0o600); err != nil {
		t.Fatal(err)
	}
	d := New("me", time.Second)
	removed, err := d.Restore(dir)
	if err != nil || !slices.Equal(removed, []identity.PeerID{"c"}) || !slices.Equal(d.LastVoters(), []identity.PeerID{"a", "b"}) {
		t.Errorf("restored removed members %v and voters %v (error %v), want [c] and [a b]",
			removed, d.LastVoters(), err)
	}
	other := t.TempDir()
	d.saved = savedLeadership{}
	if err := d.Save(other); err != nil {
		t.Fatal(err)
	}
	if raw, err := os.ReadFile(filepath.Join(other, "heard.json")); string(raw) != kept || err != nil {
		t.Errorf("the saved file contains %s (error %v), want %s", raw, err, kept)
	}
}

func TestAdmittingLeaderIsSavedUntilALeaderIsKnown(t *testing.T) {
	dir := t.TempDir()
	if err := SaveJoined(dir, "b", []identity.PeerID{"a", "b"}, 2); err != nil {
		t.Fatal(err)
	}
	for start, want := range []identity.PeerID{"b", "b", ""} {
		d := New("me", time.Second)
		if _, err := d.Restore(dir); err != nil || d.AdmittedBy() != want {
			t.Fatalf("start %d: AdmittedBy = %q, %v; want %q", start, d.AdmittedBy(), err, want)
		}
		if start == 1 {
			l := &Leadership{Term: 1, Leader: "b", Voters: d.LastVoters()}
			if _, err := d.Apply(&Announcement{Peer: "b", Leadership: l}, time.Now()); err != nil {
				t.Fatal(err)
			}
		}
		if err := d.Save(dir); err != nil {
			t.Fatal(err)
		}
	}
}
