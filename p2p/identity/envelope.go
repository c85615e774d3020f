package identity

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// envelope is a document signed by a member, together with the member's certificate. Any node can verify and forward it
// without having connected to the signer.
type envelope struct {
	Certificate []byte `json:"certificate"`
	Body        []byte `json:"body"`
	Signature   []byte `json:"signature"`
}

// Seal signs a document with this node's key and returns the encoded envelope.
func (id *Identity) Seal(body []byte) ([]byte, error) { return SealAs(id.Key, id.Credential(), body) }

// SealAs is like Seal, but uses the given key and its certificate.
func SealAs(key ed25519.PrivateKey, certificate, body []byte) ([]byte, error) {
	return json.Marshal(envelope{
		Certificate: certificate, Body: body,
		Signature: ed25519.Sign(key, append([]byte(announcementContext), body...)),
	})
}

// Unseal verifies an envelope, and returns the document and the certificate of the member that signed it.
func (id *Identity) Unseal(raw []byte, now time.Time) ([]byte, *Certificate, error) {
	var e envelope
	if err := json.Unmarshal(raw, &e); err != nil {
		return nil, nil, fmt.Errorf("malformed: %w", err)
	}
	t := id.trust.Load()
	c, err := t.verify(e.Certificate)
	if err == nil {
		err = id.CheckPeer(c, c.Peer, now)
	}
	if err != nil {
		return nil, nil, err
	}
	key, err := c.Peer.PublicKey()
	if err != nil {
		return nil, nil, err
	}
	if !(signed{e.Body, e.Signature}).verifyBy(t.verifySignature, key, announcementContext) {
		return nil, nil, errors.New("bad signature")
	}
	return e.Body, c, nil
}

// Unsealed returns the document in an envelope without verifying it.
func Unsealed(raw []byte) ([]byte, error) {
	var e envelope
	err := json.Unmarshal(raw, &e)
	return e.Body, err
}
