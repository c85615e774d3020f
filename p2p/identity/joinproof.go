package identity

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
)

// A joiner asks whichever member it reaches, and that one may be in anybody's hands. So it
// does not show the token's secret, but signs its own peer ID with the key that is made of
// it: what passes lets nobody in but the holder of that peer's key. There is no nonce, for
// a proof that is sent again admits the same node again.

const (
	proofContext = "muster claim 1\x00"
	keyContext   = "muster join key 1\x00"
)

// joinProof is what a joiner signs.
type joinProof struct {
	Cluster string `json:"cluster"`
	Peer    PeerID `json:"peer"`
	Name    string `json:"name"`
	Key     []byte `json:"key"` // the public half of the token's
}

// HashSecret is what the registry keeps of a join secret: a hash of the public half of
// the key that it makes.
func HashSecret(secret []byte) []byte {
	return hashKey(ed25519.NewKeyFromSeed(secret).Public().(ed25519.PublicKey))
}

func hashKey(key ed25519.PublicKey) []byte {
	h := sha256.Sum256(append([]byte(keyContext), key...))
	return h[:]
}

// Proof is what a joiner shows of its token.
func (t Token) Proof(p PeerID, name string) ([]byte, error) {
	key := ed25519.NewKeyFromSeed(t.Secret)
	return sign(key, proofContext, joinProof{Cluster: t.Cluster(), Peer: p, Name: name, Key: key.Public().(ed25519.PublicKey)})
}

// CheckProof gives the hash of the token that a joiner has shown to hold, as HashSecret does.
func CheckProof(raw []byte, cluster string, p PeerID, name string) ([]byte, error) {
	var j joinProof
	s, err := decodeSigned(raw, maxCertificate, &j)
	if err != nil {
		return nil, fmt.Errorf("%w: claim: %w", ErrTokenRefused, err)
	}
	if !s.verify(j.Key, proofContext) || j.Cluster != cluster || j.Peer != p || j.Name != name {
		return nil, fmt.Errorf("%w: what was signed is not this request", ErrTokenRefused)
	}
	return hashKey(j.Key), nil
}
