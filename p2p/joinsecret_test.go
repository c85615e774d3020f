package p2p_test

import (
	"os"
	"path/filepath"
	"testing"

	"muster/p2p"
	"muster/p2p/identity"
)

func TestJoinSecretOfEarlierReleaseIsDeleted(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "identity")
	if err := os.CopyFS(dir, os.DirFS("identity/testdata/first-release")); err != nil {
		t.Fatal(err)
	}
	run(t, p2p.Config{Dir: dir, NoQUIC: true})
	if m, err := identity.LoadMembership(dir); err != nil || m.Secret != nil {
		t.Errorf("stored join secret = %x, %v; want none", m.Secret, err)
	}
}
