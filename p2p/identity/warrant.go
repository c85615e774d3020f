package identity

import (
	"bytes"
	"errors"
	"fmt"
)

// Who leads shows a warrant: the authority's key has signed that this peer leads in this
// term. Voters and standbys hold that key, for it is in the registry; no other member can
// claim to lead, whatever it says of the term.

const warrantContext = "muster warrant 1\x00"

// ErrNoWarrant: whoever announces it may not lead.
var ErrNoWarrant = errors.New("no warrant of the cluster's authority")

// ErrUnknownSigner: the authority that has signed may be one that this node has not heard of.
var ErrUnknownSigner = errors.New("not signed by an authority that this node believes")

type warrant struct {
	Cluster string `json:"cluster"`
	Epoch   uint64 `json:"epoch,omitempty"`
	Term    uint64 `json:"term"`
	Peer    PeerID `json:"peer"`
}

// Warrant signs that a peer leads in a term. The same arguments give the same bytes.
func (a Authority) Warrant(epoch, term uint64, p PeerID) ([]byte, error) {
	ca, err := parseAuthority(a.CACertificate)
	if err != nil {
		return nil, fmt.Errorf("sign warrant: %w", err)
	}
	return sign(a.CAKey, warrantContext, warrant{Cluster: ca.cluster(), Epoch: epoch, Term: term, Peer: p})
}

// CheckWarrant says whether the authority has signed that a peer leads in a term.
func (id *Identity) CheckWarrant(raw []byte, epoch, term uint64, leader PeerID) error {
	if len(raw) == 0 {
		return fmt.Errorf("leadership of %.64q in term %d: %w", leader, term, ErrNoWarrant)
	}
	var w warrant
	s, err := decodeSigned(raw, maxCertificate, &w)
	if err != nil {
		return fmt.Errorf("leadership: warrant: %w", err)
	}
	t := id.trust.Load()
	if last := t.checked.warrant.Load(); last == nil || !bytes.Equal(*last, raw) {
		if _, ours := t.signer(s, warrantContext); !ours {
			return fmt.Errorf("leadership: warrant: %w", ErrUnknownSigner)
		}
		t.checked.warrant.Store(new(bytes.Clone(raw)))
	}
	if w != (warrant{Cluster: id.Cluster, Epoch: epoch, Term: term, Peer: leader}) {
		return fmt.Errorf("leadership: its warrant is for %.64q in term %d of epoch %d", w.Peer, w.Term, w.Epoch)
	}
	return nil
}
