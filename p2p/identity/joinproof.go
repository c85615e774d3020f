package identity

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
)

// A joining node never reveals the token's secret, because the member that it contacts may be compromised. Instead, it
// signs its own peer ID with a key derived from the secret. This proof is useless to any other node. No nonce is
// needed, because replaying the proof only admits the same node again.

const (
	proofContext = "muster claim 1\x00"
	keyContext   = "muster join key 1\x00"
)

// joinProof is the document that a joining node signs.
type joinProof struct {
	Cluster string `json:"cluster"`
	Peer    PeerID `json:"peer"`
	Name    string `json:"name"`
	Role    string `json:"role,omitempty"` // signed, so that the member that forwards the proof cannot remove it
	Key     []byte `json:"key"`            // public key derived from the token's secret
}

// HashSecret returns the form in which a join secret is stored in the replicated state: a hash of the public key that
// is derived from the secret.
func HashSecret(secret []byte) []byte {
	return hashKey(ed25519.NewKeyFromSeed(secret).Public().(ed25519.PublicKey))
}

func hashKey(key ed25519.PublicKey) []byte {
	h := sha256.Sum256(append([]byte(keyContext), key...))
	return h[:]
}

// Proof returns a signed proof that peer p, with the given node name, holds the token. A role other than ""
// limits the node role that the token grants.
func (t Token) Proof(p PeerID, name, role string) ([]byte, error) {
	key := ed25519.NewKeyFromSeed(t.Secret)
	return sign(key, proofContext, joinProof{
		Cluster: t.Cluster(), Peer: p, Name: name, Role: role, Key: key.Public().(ed25519.PublicKey),
	})
}

// CheckProof verifies a join proof. It returns the hash of the join secret with which the proof was signed (see
// HashSecret), and the requested node role.
func CheckProof(raw []byte, cluster string, p PeerID, name string) (hash []byte, role string, err error) {
	var j joinProof
	s, err := decodeSigned(raw, maxCertificate, &j)
	if err != nil {
		return nil, "", fmt.Errorf("%w: claim: %w", ErrTokenRefused, err)
	}
	if !s.verify(j.Key, proofContext) || j.Cluster != cluster || j.Peer != p || j.Name != name {
		return nil, "", fmt.Errorf("%w: the signature does not match this request", ErrTokenRefused)
	}
	return hashKey(j.Key), j.Role, nil
}
