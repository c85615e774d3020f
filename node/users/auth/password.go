package auth

import (
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
)

// Basic authenticates HTTP Basic credentials against a fixed list.
type Basic struct {
	digests map[string][sha256.Size]byte // SHA-256 of each secret, by principal
	plain   bool
}

// Authenticate checks the request's credentials. It does the same work for an unknown principal as for a wrong secret,
// and compares digests, so that timing reveals neither the secret nor its length.
func (b *Basic) Authenticate(r *http.Request) (principal string, ok bool) {
	principal, secret, sent := r.BasicAuth()
	want, known := b.digests[principal]
	got := sha256.Sum256([]byte(secret))
	same := subtle.ConstantTimeCompare(want[:], got[:]) == 1
	if !sent || !known || !same {
		return "", false
	}
	return principal, true
}

// Has reports whether the list has a principal. A nil list has none.
func (b *Basic) Has(principal string) bool {
	if b == nil {
		return false
	}
	_, known := b.digests[principal]
	return known
}

// HasPlainSecrets reports whether the file has a secret that is not hashed. A nil list has none.
func (b *Basic) HasPlainSecrets() bool { return b != nil && b.plain }
