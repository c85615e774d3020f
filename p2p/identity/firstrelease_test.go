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
		t.Errorf("loaded certificate %+v with cluster name %s, want node \"one\" in cluster \"muster\"",
			c, id.ClusterName())
	}
	text, err := os.ReadFile(filepath.Join(dir, "token"))
	if err != nil {
		t.Fatal(err)
	}
	token, err := ParseToken(string(text))
	if err != nil || token.Cluster() != cluster || len(token.Addresses) != 1 {
		t.Errorf("ParseToken() = %+v, %v; want this cluster's ID and one address", token, err)
	}
	if again := id.Token(token.Secret, token.Addresses).String(); again != string(bytes.TrimSpace(text)) {
		t.Errorf("the token is encoded as %s, want the same text as in the first release", again)
	}
}
