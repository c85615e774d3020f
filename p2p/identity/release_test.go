package identity

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// testdata contains the files that the first release's `muster init` creates, and the token that it prints.
func TestLoadReadsFirstReleaseIdentity(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "identity")
	if err := os.CopyFS(dir, os.DirFS("testdata/first-release")); err != nil {
		t.Fatal(err)
	}
	id, err := Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	const cluster = "wn7zbtqex7yr4tkj"
	if c := id.Certificate(); c.Name != "one" || c.Cluster != cluster || c.Peer != id.Peer || id.ClusterName() != "muster" {
		t.Errorf("unexpected certificate %+v for cluster %s", c, id.ClusterName())
	}
	text, err := os.ReadFile(filepath.Join(dir, "token"))
	if err != nil {
		t.Fatal(err)
	}
	token, err := ParseToken(string(text))
	if err != nil || token.Cluster() != cluster || !bytes.Equal(token.Secret, id.Secret) || len(token.Addresses) != 1 {
		t.Errorf("the token parses as %+v, %v", token, err)
	}
	if again := id.Token(id.Secret, token.Addresses).String(); again != string(bytes.TrimSpace(text)) {
		t.Errorf("the token is now encoded differently: %s", again)
	}
}
