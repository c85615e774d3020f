package registry

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
)

func addToken(hash byte, change func(*Token)) *Op {
	h := bytes.Repeat([]byte{hash}, 32)
	t := &Token{Id: new(TokenID(h)), SecretHash: h, Role: new(RoleWorker), Created: proto.Int64(100)}
	if change != nil {
		change(t)
	}
	return &Op{Op: &Op_AddToken{&AddToken{Token: t}}}
}

func uses(n uint32) func(*Token)    { return func(t *Token) { t.Uses = &n } }
func expires(at int64) func(*Token) { return func(t *Token) { t.Expires = &at } }

func revoke(id string) *Op { return &Op{Op: &Op_RevokeToken{&RevokeToken{Id: &id}}} }

func admitWith(peer, token string) *Op {
	return &Op{Op: &Op_AdmitMember{&AdmitMember{PeerId: &peer, Name: new("n"), TokenId: &token, Role: new(RoleWorker)}}}
}

const founding, first = "03", "07070707" // IDs of the tokens from initCluster and addToken(7)

func TestTokenUseLimitsAndRevocation(t *testing.T) {
	begin := initCluster("c")
	testApply(t, []applyTest{
		{"a token is created", []*Op{begin}, addToken(7, nil), nil},
		{"a token cannot be created twice", []*Op{begin, addToken(7, nil)}, addToken(7, nil), ErrExists},
		{"a token needs a hash", []*Op{begin}, addToken(7, func(t *Token) { t.SecretHash = nil }), ErrInvalid},
		{"a token's ID must match its hash", []*Op{begin}, addToken(7, func(t *Token) { t.Id = new("x") }), ErrInvalid},
		{"a token needs a role", []*Op{begin}, addToken(7, func(t *Token) { t.Role = new("king") }), ErrInvalid},
		{"a node joins with a token", []*Op{begin, addToken(7, nil)}, admitWith("p", first), nil},
		{"a node joins with the founding token", []*Op{begin}, admitWith("p", founding), nil},
		{"an unknown token is rejected", []*Op{begin}, admitWith("p", first), ErrUnknown},
		{"a token is revoked", []*Op{begin, addToken(7, nil)}, revoke(first), nil},
		{"a token is revoked once", []*Op{begin, addToken(7, nil), revoke(first)}, revoke(first), ErrUnknown},
		{"a revoked token is rejected", []*Op{begin, addToken(7, nil), revoke(first)}, admitWith("p", first), ErrUnknown},
		{"a revoked founding token is rejected", []*Op{begin, revoke(founding)}, admitWith("p", founding), ErrUnknown},
		{"a single-use token admits one node", []*Op{begin, addToken(7, uses(1)), admitWith("p", first)}, admitWith("q", first), ErrUnknown},
		{"a two-use token admits two nodes", []*Op{begin, addToken(7, uses(2)), admitWith("p", first)}, admitWith("q", first), nil},
		{"a two-use token rejects a third node", []*Op{begin, addToken(7, uses(2)), admitWith("p", first), admitWith("q", first)}, admitWith("r", first), ErrUnknown},
	})
}

func TestJoinRetryAcceptsUsedToken(t *testing.T) {
	s := NewState()
	for _, op := range []*Op{initCluster("c"), addToken(7, uses(1)), admitWith("p", first), admitWith("p", first)} {
		if err := s.Apply(op); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTokensAreFoundByTheirSecretUntilTheyExpire(t *testing.T) {
	s := NewState()
	for _, op := range []*Op{initCluster("c"), addToken(7, expires(500)), addToken(8, nil)} {
		if err := s.Apply(op); err != nil {
			t.Fatal(err)
		}
	}
	hash := func(b byte) []byte { return bytes.Repeat([]byte{b}, 32) }
	if got, err := s.Token(hash(7), time.Unix(0, 499)); err != nil || got.GetRole() != RoleWorker {
		t.Errorf("%v %v", got, err)
	}
	if _, err := s.Token(hash(7), time.Unix(0, 500)); !errors.Is(err, ErrInvalid) {
		t.Errorf("expired: %v", err)
	}
	if _, err := s.Token(hash(9), time.Unix(0, 1)); !errors.Is(err, ErrUnknown) {
		t.Errorf("unknown: %v", err)
	}
	if got, err := s.Token([]byte{3}, time.Unix(0, 1)); err != nil || got.GetRole() != RoleAny {
		t.Errorf("founding: %v %v", got, err)
	}
	// Adding a token deletes the expired ones.
	late := addToken(9, func(t *Token) { t.Created = proto.Int64(1000) })
	if err := s.Apply(late); err != nil || len(s.Tokens()) != 3 {
		t.Errorf("%d tokens, %v", len(s.Tokens()), err)
	}
	b, err := s.Encode()
	if err != nil {
		t.Fatal(err)
	}
	again, err := Decode(b)
	if err != nil || len(again.Tokens()) != 3 {
		t.Errorf("got tokens %v and error %v after a restart, want 3 tokens", again.Tokens(), err)
	}
	if err := again.Apply(revoke(founding)); err != nil {
		t.Fatal(err)
	}
	b, err = again.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if again, err = Decode(b); err != nil || len(again.Tokens()) != 2 {
		t.Errorf("got tokens %v and error %v after revoking a token, want 2 tokens", again.Tokens(), err)
	}
}

// Members removed after the state was saved must stay removed, and used or revoked tokens must not become valid again.
func TestRestoreKeepsMembersRemovedAndTokensUsed(t *testing.T) {
	s := NewState()
	for _, op := range []*Op{
		initCluster("c"), admitMember("a", "kept"), admitMember("b", "stolen"),
		addToken(1, uses(2)), addToken(2, uses(1)), addToken(3, uses(5)),
	} {
		if err := s.Apply(op); err != nil {
			t.Fatal(err)
		}
	}
	saved := s.Clone()
	id := func(hash byte) string { return addToken(hash, nil).GetAddToken().GetToken().GetId() }
	for _, op := range []*Op{removeMember("b"), admitMember("c", "later"), removeMember("c"), admitWith("d", id(1)), admitWith("e", id(2)), revoke(id(3)), revoke(s.foundingTokenID())} {
		if err := s.Apply(op); err != nil {
			t.Fatal(err)
		}
	}
	if back := saved.MarkRemoved(s.RemovedMembers(10)); len(back) != 1 || back[0] != "stolen" {
		t.Errorf("Exclude() = %v, want only the member \"stolen\"", back)
	}
	saved.ReconcileTokens(s)
	if saved.Member("a") == nil || saved.Member("b") != nil || !saved.MemberRemoved("b") || !saved.MemberRemoved("c") {
		t.Errorf("members: %v", saved.Members())
	}
	if left := saved.Tokens(); len(left) != 1 || left[0].GetUses() != 1 {
		t.Errorf("tokens: %v", left)
	}
}

func TestTokensAreBounded(t *testing.T) {
	s := NewState()
	if err := s.Apply(initCluster("c")); err != nil {
		t.Fatal(err)
	}
	for i := range MaxTokens + 1 {
		h := []byte{byte(i >> 8), byte(i), 1, 1, 1}
		err := s.Apply(&Op{Op: &Op_AddToken{&AddToken{Token: &Token{Id: new(TokenID(h)), SecretHash: h, Role: new(RoleAny)}}}})
		if full := i == MaxTokens; full != errors.Is(err, ErrInvalid) {
			t.Fatalf("token %d: %v", i, err)
		}
	}
}
