package identity

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"strings"
	"time"
)

// AdmitRequest is a node's request to join the cluster. Peer and PublicKey can be trusted, because the member that the
// node connected to has authenticated them.
type AdmitRequest struct {
	Peer      PeerID
	PublicKey []byte // Ed25519, 32 bytes
	Token     []byte // hash of the join secret that the node has proven to know; see HashSecret
	Name      string
	Role      string   // node role that the node limits itself to; "" for the role of the token
	Addresses []string // multiaddrs on which the node will listen, if it knows them
}

// CA holds the cluster's CA and join secret, which the replicated state stores for admitting members.
type CA struct {
	CACertificate []byte
	CAKey         []byte
	SecretHash    []byte
	Role          string        // node role given to nodes that join with this secret
	Secured       bool          // copied to issued certificates
	Validity      time.Duration // lifetime of issued certificates [DefaultValidity]
}

// Sign checks the request's token and name and signs a certificate for the peer.
func (a CA) Sign(r AdmitRequest) ([]byte, error) {
	if len(a.SecretHash) == 0 || !bytes.Equal(a.SecretHash, r.Token) {
		return nil, fmt.Errorf("%w: wrong secret", ErrTokenRefused)
	}
	if err := CheckName(r.Name); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrTokenRefused, err)
	}
	return a.IssueCertificate(r.Peer, r.Name, a.Role)
}

// authority is a decoded CA certificate. It is self-signed and is the cluster's root of trust.
type authority struct {
	Name      string    `json:"name"` // human-readable cluster name
	PublicKey []byte    `json:"public_key"`
	Created   time.Time `json:"created"`
	Edition   int       `json:"edition,omitempty"` // see EditionOf

	// These fields are set only on CAs that were created by a rotation. See rotation.go.
	Cluster string `json:"cluster,omitempty"`
	Number  uint64 `json:"number,omitempty"` // counts rotations; the cluster's first CA is 0

	raw []byte // the encoded certificate
}

// cluster returns the cluster ID, which is derived from the digest of the cluster's first CA.
func (a *authority) cluster() string {
	if a.Number > 0 {
		return a.Cluster
	}
	return clusterID(digest(a.raw))
}

// lastEdition is the edition of every new cluster. It no longer changes, because all clusters have the same defaults.
const lastEdition = 3

// newAuthority creates the first CA of a new cluster.
func newAuthority(cfg InitConfig, now time.Time) (certificate []byte, key ed25519.PrivateKey, err error) {
	return mintAuthority(authority{Name: cfg.Cluster, Edition: lastEdition, Created: now.UTC().Truncate(time.Second)})
}

// mintAuthority generates a key for the CA described by a. It returns the self-signed CA certificate and the key.
func mintAuthority(a authority) (certificate []byte, key ed25519.PrivateKey, err error) {
	if a.PublicKey, key, err = ed25519.GenerateKey(rand.Reader); err != nil {
		return nil, nil, fmt.Errorf("create CA: %w", err)
	}
	certificate, err = sign(key, authorityContext, a)
	return certificate, key, err
}

func parseAuthority(raw []byte) (*authority, error) {
	a := new(authority)
	s, err := decodeSigned(raw, maxCertificate, a)
	if err != nil {
		return nil, fmt.Errorf("authority certificate: %w", err)
	}
	if !s.verify(a.PublicKey, authorityContext) {
		return nil, errors.New("CA certificate: invalid signature")
	}
	if (a.Number > 0) != (a.Cluster != "") {
		return nil, errors.New("CA certificate: number and cluster must be set together")
	}
	a.raw = raw
	return a, nil
}

// digest returns the hash that identifies a CA certificate. Join tokens contain it.
func digest(caCertificate []byte) [sha256.Size]byte { return sha256.Sum256(caCertificate) }

// clusterID derives the cluster ID from the digest of the CA certificate. A joining node can therefore compute the ID
// from its token, and no other cluster can claim the same ID.
func clusterID(d [sha256.Size]byte) string {
	return strings.ToLower(clusterText.EncodeToString(d[:clusterSize]))
}

const clusterSize = 10 // length of a cluster ID in bytes

var clusterText = base32.StdEncoding.WithPadding(base32.NoPadding)
