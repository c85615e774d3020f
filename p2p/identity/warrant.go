package identity

import (
	"bytes"
	"errors"
	"fmt"
)

// A warrant is a CA-signed statement that a peer is the leader in a term, and every leader must present one. Only
// voters and standbys have the CA key, because it is in the replicated state. No other member can claim leadership,
// regardless of the term that it announces.

const warrantContext = "muster warrant 1\x00"

// ErrNoLeaderProof means that the node that announced a leadership is not authorized to lead.
var ErrNoLeaderProof = errors.New("no valid warrant from the cluster CA")

// ErrUnknownSigner means that a document was not signed by a trusted CA. The signer may be a new CA that this node does
// not know yet.
var ErrUnknownSigner = errors.New("not signed by a trusted CA")

type warrant struct {
	Cluster string `json:"cluster"`
	Epoch   uint64 `json:"epoch,omitempty"`
	Term    uint64 `json:"term"`
	Peer    PeerID `json:"peer"`
}

// SignLeaderProof returns a signed statement that peer p is the leader in a term. The result is deterministic.
func (a CA) SignLeaderProof(epoch, term uint64, p PeerID) ([]byte, error) {
	ca, err := parseAuthority(a.CACertificate)
	if err != nil {
		return nil, fmt.Errorf("sign warrant: %w", err)
	}
	return sign(a.CAKey, warrantContext, warrant{Cluster: ca.cluster(), Epoch: epoch, Term: term, Peer: p})
}

// CheckLeaderProof verifies that raw is a CA-signed warrant for the given epoch, term and leader.
func (id *Identity) CheckLeaderProof(raw []byte, epoch, term uint64, leader PeerID) error {
	if len(raw) == 0 {
		return fmt.Errorf("leadership of %.64q in term %d: %w", leader, term, ErrNoLeaderProof)
	}
	var w warrant
	s, err := decodeSigned(raw, maxCertificate, &w)
	if err != nil {
		return fmt.Errorf("leadership: warrant: %w", err)
	}
	t := id.trust.Load()
	if last := t.verified.warrant.Load(); last == nil || !bytes.Equal(*last, raw) {
		if _, ours := t.signer(s, warrantContext); !ours {
			return fmt.Errorf("leadership: warrant: %w", ErrUnknownSigner)
		}
		t.verified.warrant.Store(new(bytes.Clone(raw)))
	}
	if w != (warrant{Cluster: id.Cluster, Epoch: epoch, Term: term, Peer: leader}) {
		return fmt.Errorf("leadership claim does not match its CA-signed warrant for %.64q in term %d of epoch %d",
			w.Peer, w.Term, w.Epoch)
	}
	return nil
}
