package login

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"muster/node/users"
	"muster/offers/acl"
)

// File is the name of the file in which an ingress node stores its State. It exists only while a route has login.
const File = "login.json"

// State is everything that a proxy needs to verify sessions. The zero value accepts none.
type State struct {
	Key      ed25519.PublicKey `json:"key,omitempty"`
	URL      string            `json:"url,omitempty"` // of the web UI, without a final slash
	HasUsers bool              `json:"has_users,omitempty"`
	Users    map[string]User   `json:"users,omitempty"` // those that have tokens, by name
}

// User is a user's grant and valid tokens.
type User struct {
	acl.Grant
	Tokens map[string]time.Time `json:"tokens"` // the expiry of each token ID; zero for none
}

// Load reads the State in dir. If there is no file, or after an error, it returns the zero value.
func Load(dir string) (State, error) {
	data, err := os.ReadFile(filepath.Join(dir, File))
	if errors.Is(err, fs.ErrNotExist) {
		return State{}, nil
	}
	var s State
	if err == nil {
		err = json.Unmarshal(data, &s)
	}
	if err != nil {
		return State{}, fmt.Errorf("read the users of routes with login: %w", err)
	}
	return s, nil
}

func usersOf(t *users.Table) map[string]User {
	all := map[string]User{}
	for name, token := range t.Tokens() {
		if all[name].Tokens == nil {
			all[name] = User{Grant: t.Grants[name], Tokens: map[string]time.Time{}}
		}
		all[name].Tokens[token.ID] = token.Expires
	}
	return all
}

// Verify returns the session in a ticket, if the leader has signed it for this host and for the browser that holds the
// secret, and it has not expired. The session may have been revoked: see Lookup.
func (s *State) Verify(ticket, secret, host string, now time.Time) (Session, error) {
	var session Session
	_, err := jwt.ParseWithClaims(ticket, &session, func(*jwt.Token) (any, error) { return s.Key, nil },
		jwt.WithValidMethods([]string{jwt.SigningMethodEdDSA.Alg()}), jwt.WithAudience(host),
		jwt.WithExpirationRequired(), jwt.WithTimeFunc(func() time.Time { return now }))
	if err != nil {
		return Session{}, err
	}
	if session.Challenge != ChallengeOf(secret) {
		return Session{}, errors.New("the ticket was issued to another browser")
	}
	return session, nil
}

// Lookup returns the current grant of a verified session's user, and when the session ends. The result ok is false if
// it has ended, because it has expired or its token is no longer valid.
func (s *State) Lookup(session Session, now time.Time) (g acl.Grant, ends time.Time, ok bool) {
	user := s.Users[session.Subject]
	ends, found := user.Tokens[session.TokenID]
	if ends.IsZero() || session.ExpiresAt.Before(ends) {
		ends = session.ExpiresAt.Time
	}
	return user.Grant, ends, found && now.Before(ends)
}
