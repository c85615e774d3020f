package users

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"muster/offers/acl"
)

// ErrUnknownToken means that no user has the token.
var ErrUnknownToken = errors.New("it is unknown or has been revoked")

// Table is an immutable set of users.
type Table struct {
	acl.Grants
	encoded []byte
	sum     [sha256.Size]byte
	tokens  map[[sha256.Size]byte]ownedToken // by hash

	replaced chan struct{}
}

type ownedToken struct {
	Token
	user string
}

// Encode converts the entries of acl.UsersStore to the form that nodes exchange and store. It keeps fields that this
// release does not know.
func Encode(entries map[string][]byte) []byte {
	out := []byte{'['}
	for i, name := range slices.Sorted(maps.Keys(entries)) {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(out, entries[name]...)
	}
	return append(out, ']')
}

// Digest returns the digest of an encoded table, which the leader announces.
func Digest(encoded []byte) []byte {
	sum := sha256.Sum256(encoded)
	return sum[:]
}

// Decode parses the result of Encode.
func Decode(encoded []byte) (*Table, error) {
	var list []User
	if err := json.Unmarshal(encoded, &list); err != nil {
		return nil, fmt.Errorf("decode users: %w", err)
	}
	t := newTable(encoded)
	for _, u := range list {
		t.Grants[u.Name] = u.Grant
		for _, token := range u.Tokens {
			if u.Name == "" || len(token.Hash) != sha256.Size {
				return nil, fmt.Errorf("decode users: token %.20q of user %.80q is damaged", token.ID, u.Name)
			}
			t.tokens[[sha256.Size]byte(token.Hash)] = ownedToken{token, u.Name}
		}
	}
	return t, nil
}

func newTable(encoded []byte) *Table {
	return &Table{
		Grants: acl.Grants{}, encoded: encoded, sum: sha256.Sum256(encoded),
		tokens: map[[sha256.Size]byte]ownedToken{}, replaced: make(chan struct{}),
	}
}

// Replaced returns a channel that is closed when the Replica that returned t has a newer table.
func (t *Table) Replaced() <-chan struct{} { return t.replaced }

// Tokens iterates over all tokens, including expired ones, with the names of their users.
func (t *Table) Tokens() iter.Seq2[string, Token] {
	return func(yield func(string, Token) bool) {
		for _, token := range t.tokens {
			if !yield(token.user, token.Token) {
				return
			}
		}
	}
}

// Verify returns the user that a token belongs to, and when the token expires. The lookup is by hash, so its timing
// reveals nothing about stored tokens.
func (t *Table) Verify(token string, now time.Time) (user string, expires time.Time, err error) {
	found, ok := t.tokens[sha256.Sum256([]byte(token))]
	switch {
	case !ok:
		return "", expires, ErrUnknownToken
	case found.Expired(now):
		return "", expires, fmt.Errorf("it expired at %s", found.Expires.UTC().Format(time.RFC3339))
	}
	return found.user, found.Expires, nil
}
