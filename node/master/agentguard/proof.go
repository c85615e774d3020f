package agentguard

import (
	"crypto/hmac"
	"crypto/sha256"
	"hash"
	"slices"
	"strconv"
	"sync"

	"google.golang.org/protobuf/proto"

	"muster/offers/claim"
)

// macSize is the length of a MAC in bytes. A proof is one or more MACs.
const macSize = 16

// signer computes the proofs for one node.
type signer struct {
	key  []byte
	peer string
}

// macState is reused, because setting up an HMAC costs more than computing a short one.
type macState struct {
	key  []byte
	hash hash.Hash
	text []byte
}

var macStates = sync.Pool{New: func() any { return &macState{} }}

func (s signer) mac(c claim.Claim) []byte {
	m := macStates.Get().(*macState)
	defer macStates.Put(m)
	if m.hash == nil || !hmac.Equal(m.key, s.key) {
		m.key, m.hash = s.key, hmac.New(sha256.New, s.key)
	}

	m.text = append(strconv.AppendQuoteToASCII(m.text[:0], s.peer), ' ')
	m.text = append(strconv.AppendQuoteToASCII(m.text, c.Name), ' ')
	m.hash.Reset()
	m.hash.Write(m.text)

	// Marshal fails only for missing required fields, and for invalid UTF-8 in proto3.
	m.text, _ = proto.MarshalOptions{Deterministic: true, AllowPartial: true}.MarshalAppend(m.text[:0], c.Content)
	m.hash.Write(m.text)
	return m.hash.Sum(nil)[:macSize]
}

// sign returns the proofs of claims by name.
func (s signer) sign(claims []claim.Claim) map[string][]byte {
	proofs := make(map[string][]byte, len(claims))
	for _, c := range claims {
		if c.Content != nil || proofs[c.Name] == nil { // many resources can have the same reservation
			proofs[c.Name] = append(proofs[c.Name], s.mac(c)...)
		}
	}
	return proofs
}

// verifier checks claims against the proofs that a node has presented.
type verifier struct {
	signer
	macs  map[string]bool
	names map[string]bool // the proven claims without content; a reservation recurs in each of its resources
}

func (s signer) verifier(proofs ...[]byte) verifier {
	v := verifier{s, map[string]bool{}, map[string]bool{}}
	for _, proof := range proofs {
		for mac := range slices.Chunk(proof, macSize) {
			v.macs[string(mac)] = true
		}
	}
	return v
}

func (v verifier) proves(claims ...claim.Claim) bool {
	for _, c := range claims {
		if c.Content == nil && v.names[c.Name] {
			continue
		}
		if !v.macs[string(v.mac(c))] {
			return false
		}
		if c.Content == nil {
			v.names[c.Name] = true
		}
	}
	return true
}
