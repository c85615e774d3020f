package registry

import (
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
)

// MaxTokens limits the number of usable join tokens.
const MaxTokens = 1000

// Token returns the join token whose secret has the given hash. If the token is not usable at the given time, the error
// says why.
func (s *State) Token(secretHash []byte, now time.Time) (*Token, error) {
	t := s.tokens[TokenID(secretHash)]
	if s.foundingTokenID() == TokenID(secretHash) && !s.foundingRevoked {
		t = s.foundingToken()
	}
	if t == nil || string(t.GetSecretHash()) != string(secretHash) {
		return nil, fmt.Errorf("token: %w: it was revoked or used up, or belongs to another cluster", ErrUnknown)
	}
	if t.Expires != nil && now.UnixNano() >= t.GetExpires() {
		return nil, fmt.Errorf("token %s: %w: it expired %s", t.GetId(), ErrInvalid, time.Unix(0, t.GetExpires()).UTC().Format(time.RFC3339))
	}
	return t, nil
}

// joinRetryWindow is how long after its admission a node may retry joining with a token that is used up.
const joinRetryWindow = 10 * time.Minute

// TokenOf is like Token, but also accepts a token with no uses left if the given peer joined with it within
// joinRetryWindow. This lets a node retry a join whose response it did not receive.
func (s *State) TokenOf(peer string, secretHash []byte, now time.Time) (*Token, error) {
	t, err := s.Token(secretHash, now)
	m := s.members.get(peer)
	if errors.Is(err, ErrUnknown) && m.GetTokenId() == TokenID(secretHash) && now.Sub(time.Unix(0, m.GetJoined())) < joinRetryWindow {
		return &Token{Id: m.TokenId, SecretHash: secretHash, Role: m.Role}, nil
	}
	return t, err
}

// Tokens returns the tokens that have not been revoked. The token created with the cluster comes first.
func (s *State) Tokens() []*Token {
	var out []*Token
	if s.cluster != nil && !s.foundingRevoked {
		out = append(out, s.foundingToken())
	}
	return append(out, sorted(s.tokens)...)
}

// TokenID returns the public ID of a token, which does not reveal its secret.
func TokenID(secretHash []byte) string {
	return hex.EncodeToString(secretHash[:min(4, len(secretHash))])
}

func (s *State) foundingTokenID() string { return TokenID(s.cluster.GetJoinSecretHash()) }

func (s *State) foundingToken() *Token {
	return &Token{Id: new(s.foundingTokenID()), SecretHash: s.cluster.GetJoinSecretHash(), Role: new(RoleAny)}
}

func (s *State) addToken(o *AddToken) error {
	t := o.GetToken()
	switch {
	case len(t.GetSecretHash()) == 0:
		return missing("add token", "token.secret_hash")
	case t.GetId() != TokenID(t.GetSecretHash()):
		return fmt.Errorf("add token: %w: token.id %q does not match its hash", ErrInvalid, t.GetId())
	case !ValidRole(t.GetRole()):
		return fmt.Errorf("add token: %w: token.role %q must be one of any, voter, worker, gateway", ErrInvalid, t.GetRole())
	case s.tokens[t.GetId()] != nil || t.GetId() == s.foundingTokenID():
		return fmt.Errorf("add token %s: it %w", t.GetId(), ErrExists)
	}
	for id, old := range s.tokens { // delete expired tokens
		if old.Expires != nil && old.GetExpires() <= t.GetCreated() {
			delete(s.tokens, id)
		}
	}
	if len(s.tokens) >= MaxTokens {
		return fmt.Errorf("add token: %w: %d tokens already exist; revoke some first", ErrInvalid, len(s.tokens))
	}
	s.tokens[t.GetId()] = t
	s.TrustLabels(t.GetAssignment())
	return nil
}

func (s *State) revokeToken(o *RevokeToken) error {
	switch id := o.GetId(); {
	case s.tokens[id] != nil:
		delete(s.tokens, id)
	case s.cluster != nil && id == s.foundingTokenID() && !s.foundingRevoked:
		s.foundingRevoked = true
	default:
		return fmt.Errorf("revoke token %q: %w", id, ErrUnknown)
	}
	return nil
}

// useToken consumes one use of the token with which a node is admitted.
func (s *State) useToken(o *AdmitMember) error {
	id := o.GetTokenId()
	if id == s.foundingTokenID() && !s.foundingRevoked {
		return nil
	}
	t := s.tokens[id]
	if t == nil {
		return fmt.Errorf("token %s: %w: it was revoked or used up", id, ErrUnknown)
	}
	if t.Uses == nil {
		return nil
	}
	if t.GetUses() <= 1 {
		delete(s.tokens, id)
		return nil
	}
	next := proto.CloneOf(t)
	next.Uses = new(t.GetUses() - 1)
	s.tokens[id] = next
	return nil
}

// ReconcileTokens keeps a restore from reviving used or revoked join tokens. It compares the tokens with a later state
// of the same registry. Tokens that the later state lacks are deleted, and the other tokens get their remaining number
// of uses from that state.
func (s *State) ReconcileTokens(later *State) {
	for id := range s.tokens {
		if t := later.tokens[id]; t != nil {
			s.tokens[id] = t
		} else {
			delete(s.tokens, id)
		}
	}
	s.foundingRevoked = s.foundingRevoked || later.foundingRevoked
}
