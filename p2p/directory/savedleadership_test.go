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
