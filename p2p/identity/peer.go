package identity

import (
	"crypto/ed25519"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Errors that callers can test for.
var (
	ErrNotMember    = errors.New("no valid membership certificate")
	ErrOtherCluster = errors.New("belongs to another cluster")
	ErrTokenRefused = errors.New("join token refused")
	ErrBadToken     = errors.New("not a muster join token")
	ErrNoIdentity   = errors.New("not a member of a cluster yet")
	ErrHasIdentity  = errors.New("already a member of a cluster")
)

// PeerID is a node's permanent identifier: libp2p's text encoding of its public key.
type PeerID string

// Decode converts the ID to a libp2p peer.ID. The ID embeds the peer's Ed25519 public key, so it is enough to verify
// the peer's signatures.
func (p PeerID) Decode() (peer.ID, error) {
	id, err := peer.Decode(string(p))
	if err != nil {
		return "", fmt.Errorf("peer ID %q: %w", string(p), err)
	}
	return id, nil
}

// PublicKey extracts the Ed25519 public key from the ID.
func (p PeerID) PublicKey() (ed25519.PublicKey, error) {
	id, err := p.Decode()
	if err != nil {
		return nil, err
	}
	key, err := id.ExtractPublicKey()
	if err != nil {
		return nil, fmt.Errorf("peer ID %s: %w", p, err)
	}
	if key.Type() != crypto.Ed25519 {
		return nil, fmt.Errorf("peer ID %s: key is %s, not Ed25519", p, key.Type())
	}
	raw, err := key.Raw()
	if err != nil {
		return nil, fmt.Errorf("peer ID %s: %w", p, err)
	}
	return ed25519.PublicKey(raw), nil
}

// PeerOf converts a libp2p peer.ID to a PeerID.
func PeerOf(id peer.ID) PeerID { return PeerID(id.String()) }

// Short returns an abbreviation for display: the end of the ID, which is the part that differs between peers.
func (p PeerID) Short() string {
	if len(p) <= 8 {
		return string(p)
	}
	return string(p[len(p)-8:])
}
