package identity

import (
	"bytes"
	"fmt"
	"time"
)

// Introduction holds the credentials that a member presents to the other end of a connection.
type Introduction struct {
	Cluster       string `json:"cluster,omitempty"`
	Certificate   []byte `json:"certificate,omitempty"`
	CACertificate []byte `json:"ca_certificate,omitempty"` // sent only to joining nodes, which verify its digest
	Handover      []byte `json:"handover,omitempty"`       // introduces the newest CA to peers that do not trust it yet
}

// Introduction returns this node's introduction.
func (id *Identity) Introduction() Introduction {
	return Introduction{Cluster: id.Cluster, Certificate: id.Credential(), Handover: id.trust.Load().handover}
}

// IntroductionFor returns the credentials to present to a joining node. wanted is the CA digest from the node's token.
// If this node trusts that CA, the result includes its certificate. Otherwise it includes the certificate of this
// node's own CA.
func (id *Identity) IntroductionFor(wanted []byte) Introduction {
	i := id.Introduction()
	i.CACertificate = id.ca().raw
	for _, a := range id.trust.Load().known {
		if d := digest(a.raw); bytes.Equal(d[:], wanted) {
			i.CACertificate = a.raw
		}
	}
	return i
}

// VerifyMember verifies that peer p is a member of the cluster that issued the token. p must be the peer ID that the
// connection has authenticated. The peer's CA must match the token and must have signed the peer's certificate. A
// joining node must call VerifyMember before it sends a join request. VerifyMember returns the CAs that the joining
// node should trust, and the peer's certificate.
func (t Token) VerifyMember(p PeerID, i Introduction) (*TrustStore, *Certificate, error) {
	switch {
	case digest(i.CACertificate) == t.Digest:
	case i.Cluster == t.Cluster():
		return nil, nil, fmt.Errorf("%w: the CA of cluster %s was rotated after the token was created; create a new token", ErrOtherCluster, i.Cluster)
	default:
		return nil, nil, fmt.Errorf("peer %s %w than the token's (its cluster: %.64q)", p, ErrOtherCluster, i.Cluster)
	}
	trust, err := trustIn(i.CACertificate)
	if err == nil && trust.cluster != t.Cluster() {
		err = ErrOtherCluster
	}
	if err != nil {
		return nil, nil, fmt.Errorf("peer %s: %w", p, err)
	}
	if len(i.Handover) > 0 { // a handover that was not signed by the token's CA is ignored
		trust, _ = trust.withHandover(i.Handover)
	}
	c, err := trust.verify(i.Certificate)
	if err == nil {
		err = c.Check(p, time.Now())
	}
	if err != nil {
		return nil, nil, fmt.Errorf("peer %s: %w", p, err)
	}
	return trust, c, nil
}

// Membership returns the membership of a node that was issued certificate.
func (t *TrustStore) Membership(p PeerID, certificate []byte) (Membership, error) {
	id := &Identity{Peer: p, Cluster: t.cluster}
	id.trust.Store(t)
	if err := id.setCertificate(certificate); err != nil {
		return Membership{}, err
	}
	return id.Membership(), nil
}
