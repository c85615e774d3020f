package identity

import (
	"bytes"
	"errors"
	"testing"
)

// The member that forwards a proof may be compromised. It must not be able to join with the proof, modify it, or
// extract the token's secret from it.
func TestJoinProofAdmitsOnlyItsPeer(t *testing.T) {
	secret := NewSecret()
	token := NewToken([]byte("ca"), secret, nil)
	joiner, thief := PeerID("12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA"), PeerID("12D3KooWGJoLTZ4zKRtd8vcCJ5f2orJsHPySr1tz7nBGCX4X1GpU")
	shown, err := token.Proof(joiner, "new", "worker")
	if err != nil {
		t.Fatal(err)
	}
	got, role, err := CheckProof(shown, token.Cluster(), joiner, "new")
	if role != "worker" {
		t.Errorf("role = %q, want worker", role)
	}
	if err != nil || !bytes.Equal(got, HashSecret(secret)) {
		t.Fatalf("valid request: got %x, %v, want the secret's hash", got, err)
	}
	if bytes.Contains(shown, secret) {
		t.Error("the join request contains the token's secret in plain text, want only a proof of it")
	}
	for what, c := range map[string]struct {
		shown   []byte
		cluster string
		peer    PeerID
		name    string
	}{
		"for another peer":   {shown, token.Cluster(), thief, "new"},
		"under another name": {shown, token.Cluster(), joiner, "thief"},
		"in another cluster": {shown, "other", joiner, "new"},
		"garbage":            {[]byte("{}"), token.Cluster(), joiner, "new"},
		"nothing":            {nil, token.Cluster(), joiner, "new"},
	} {
		if _, _, err := CheckProof(c.shown, c.cluster, c.peer, c.name); !errors.Is(err, ErrTokenRefused) {
			t.Errorf("%s: CheckProof() returned %v, want ErrTokenRefused", what, err)
		}
	}
}
