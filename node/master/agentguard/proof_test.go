package agentguard

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"testing"

	"muster/offers/claim"
)

func TestProofCacheAcceptsOnlySignedClaims(t *testing.T) {
	s := signer{key: []byte("key"), peer: "node"}
	sameName := []claim.Claim{{Name: claim.AgentName}, claim.Agent("a"), claim.Agent("b")}
	for i, signed := range sameName {
		v := s.verifier(s.mac(signed))
		for pass := range 2 { // the first pass fills the cache
			for j, c := range sameName {
				if got := v.proves(signed, c); got != (i == j) {
					t.Errorf("pass %d with a proof of %v: proves(%v) = %v", pass, signed, c, got)
				}
			}
		}
	}
}

// Agents store proofs, so their encoding must not change.
func TestMACIsStable(t *testing.T) {
	for _, key := range []string{"one key", "another", "one key"} {
		s, c := signer{[]byte(key), "nöde"}, claim.Agent("a")
		c.Name = string(WorkOf("främework", "\"name\""))
		h := hmac.New(sha256.New, s.key)
		fmt.Fprintf(h, "%+q %+q \x0a\x01a", s.peer, fmt.Sprintf("%+q %s", "främework", "\"name\""))
		if got, want := s.mac(c), h.Sum(nil)[:macSize]; !hmac.Equal(got, want) {
			t.Errorf("mac() = %x, want %x", got, want)
		}
	}
}
