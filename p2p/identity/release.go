package identity

const (
	releaseContext = "muster release 1\x00"
	maxRelease     = 64 << 10 // bytes
)

// SignRelease signs a document that authorizes a node to run a binary.
func (a CA) SignRelease(document any) ([]byte, error) { return sign(a.CAKey, releaseContext, document) }

// VerifyRelease decodes the result of SignRelease into document, which must not be used after an error.
func (id *Identity) VerifyRelease(raw []byte, document any) error {
	return id.verifyDocument(raw, maxRelease, releaseContext, document)
}

// verifyDocument decodes a document of at most limit bytes, and checks that a trusted CA has signed it.
func (id *Identity) verifyDocument(raw []byte, limit int, context string, document any) error {
	s, err := decodeSigned(raw, limit, document)
	if err != nil {
		return err
	}
	if _, ours := id.trust.Load().signer(s, context); !ours {
		return ErrUnknownSigner
	}
	return nil
}
