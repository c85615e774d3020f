package login

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"muster/offers/acl"
)

const (
	// SessionLifetime is how long a session lasts, unless its API token expires earlier.
	SessionLifetime = 12 * time.Hour
	// TicketLifetime is how long a browser has to exchange a ticket for a session cookie. It allows for clock skew.
	TicketLifetime = 2 * time.Minute
)

// Session is the leader's statement that a user has signed in to a host. In its signed form it is called a ticket. A
// ticket is valid only together with the secret of the browser that requested it.
type Session struct {
	jwt.RegisteredClaims // the subject is the user, and the audience is the host name

	TokenID   string    `json:"token"`     // the API token with which the user signed in
	Groups    []string  `json:"groups"`    // the values of login on the host's routes that admitted the user
	Challenge string    `json:"challenge"` // see ChallengeOf
	RedeemBy  time.Time `json:"redeem_by"` // the end of the TicketLifetime
}

// Sign returns the ticket for a session.
func (s Session) Sign(key ed25519.PrivateKey) (string, error) {
	return jwt.NewWithClaims(jwt.SigningMethodEdDSA, s).SignedString(key)
}

// ChallengeOf returns the hash of a browser's secret. Unlike the secret, it may appear in URLs.
func ChallengeOf(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// Admits reports whether a user with the given grant may use a route whose login is group. These are the users that may
// view the group's services. A removed user has no role.
func Admits(g acl.Grant, group string) bool { return g.Role != "" && g.CoversGroup(group) }
