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

// SignEnvelope signs a document with this node's key and returns the encoded envelope.
func (id *Identity) SignEnvelope(body []byte) ([]byte, error) {
	return SignEnvelopeAs(id.Key, id.Credential(), body)
}

// SignEnvelopeAs is like SignEnvelope, but uses the given key and its certificate.
func SignEnvelopeAs(key ed25519.PrivateKey, certificate, body []byte) ([]byte, error) {
	return json.Marshal(envelope{
		Certificate: certificate, Body: body,
		Signature: ed25519.Sign(key, append([]byte(announcementContext), body...)),
	})
}

// VerifyEnvelope verifies an envelope, and returns the document and the certificate of the member that signed it.
func (id *Identity) VerifyEnvelope(raw []byte, now time.Time) ([]byte, *Certificate, error) {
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

// UnverifiedPayload returns the document in an envelope without verifying it.
func UnverifiedPayload(raw []byte) ([]byte, error) {
	var e envelope
	err := json.Unmarshal(raw, &e)
	return e.Body, err
}
