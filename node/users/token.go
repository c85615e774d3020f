package users

import (
	"crypto/rand"
	"crypto/sha256"
	"strings"
	"time"
	"unicode"
)

// TokenPrefix begins every API token, so that people and secret scanners can recognize one.
const TokenPrefix = "muster_"

const (
	idLength     = 8
	secretLength = 52
	maxTTL       = 100 * 365 * 24 * time.Hour
)

// newToken returns a token, which has the form muster_ID_SECRET, and the record to store for it. The secret has 256
// random bits, so a fast hash is sufficient.
func newToken(now time.Time, r TokenRequest) (text string, t Token, err error) {
	switch {
	case !(r.TTLSeconds == 0 || r.TTLSeconds >= 1 && r.TTLSeconds <= maxTTL.Seconds()):
		return "", t, invalid("ttlSeconds: %v must be between 1 second and 100 years, or 0 for no expiry", r.TTLSeconds)
	case len(r.Description) > maxText || strings.ContainsFunc(r.Description, unicode.IsControl):
		return "", t, invalid("description: %.40q must be one line of at most %d bytes", r.Description, maxText)
	}
	t = Token{ID: strings.ToLower(rand.Text()[:idLength]), Description: r.Description, Created: now, Issuer: r.Caller.Name}
	if r.TTLSeconds > 0 {
		t.Expires = now.Add(time.Duration(r.TTLSeconds * float64(time.Second)))
	}
	text = TokenPrefix + t.ID + "_" + strings.ToLower(rand.Text()+rand.Text())
	hash := sha256.Sum256([]byte(text))
	t.Hash = hash[:]
	return text, t, nil
}

// IsToken reports whether text has the form of an API token or a root token.
func IsToken(text string) bool {
	return TokenID(text) != "" || strings.HasPrefix(text, RootTokenPrefix)
}

// TokenID returns the public ID in an API token, or "" if text does not have the form of one.
func TokenID(text string) string {
	rest, prefixed := strings.CutPrefix(text, TokenPrefix)
	if id, secret, _ := strings.Cut(rest, "_"); prefixed && len(id) == idLength && len(secret) == secretLength {
		return id
	}
	return ""
}
