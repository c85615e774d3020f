package users

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/offers/acl"
	"muster/offers/registry"
)

func addAdmin(t *testing.T, s *Store, name string, r TokenRequest) Caller {
	t.Helper()
	issued, err := s.Add(t.Context(), AddRequest{Name: name, Role: acl.Admin, TokenRequest: r})
	must(t, err)
	return Caller{name, issued.ID}
}

func joinToken(c fakeCluster, hash byte) IssueRequest {
	token := &registry.Token{Id: new(registry.TokenID([]byte{hash})), SecretHash: []byte{hash}, Role: new("any")}
	return IssueRequest{Kind: JoinToken, ID: token.GetId(), Create: func(float64) error {
		return c.Apply(&registry.Op{Op: &registry.Op_AddToken{AddToken: &registry.AddToken{Token: token}}})
	}}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

func TestFormerAdminsCredentialsAreRevokedOrListed(t *testing.T) {
	for _, remove := range []bool{true, false} {
		s, c := newStore(t)
		ctx, ann := t.Context(), addAdmin(t, s, "ann", TokenRequest{})
		bob := addAdmin(t, s, "bob", TokenRequest{Caller: ann})
		must(t, s.Issue(ctx, ann, joinToken(c, 1)))
		must(t, s.Issue(ctx, bob, joinToken(c, 2)))
		must(t, joinToken(c, 3).Create(0)) // without an issuer
		c.PutMember(&registry.AdmitMember{PeerId: new("p"), Name: new("n"), TokenId: new("01")})
		for _, ttl := range []time.Duration{time.Hour, time.Nanosecond} {
			must(t, s.Issue(ctx, ann, IssueRequest{Kind: Kubeconfig, ID: "k", DefaultTTL: ttl, Create: func(float64) error { return nil }}))
		}
		replaced, err := s.ReplaceToken(ctx, bob)
		must(t, err)
		must(t, s.RevokeToken(ctx, "bob", bob.TokenID))
		review, err := s.Review("ann", func() error {
			if remove {
				return s.Remove(ctx, "ann", false)
			}
			return s.Set(ctx, "ann", acl.Grant{Role: acl.Deployer})
		})
		must(t, err)
		var kept []string
		for _, c := range review.Kept {
			kept = append(kept, c.ID)
		}
		if fmt.Sprint(kept) != "[bob "+replaced.ID+" 03 k n]" || len(review.Revoked) != 1 || review.Revoked[0].ID != "01" ||
			len(c.Tokens()) != 2 {
			t.Errorf("got %+v, and the join tokens %v", review, c.Tokens())
		}
		wantError(t, s.Issue(ctx, ann, joinToken(c, 4)), "no longer an admin")
		_, err = s.CreateToken(ctx, "bob", TokenRequest{Caller: ann})
		wantError(t, err, "no longer an admin")
	}
}

func TestRemovingAnAdminRevokesAllTheirJoinTokens(t *testing.T) {
	s, c := newStore(t)
	ann, bob := addAdmin(t, s, "ann", TokenRequest{}), addAdmin(t, s, "bob", TokenRequest{})
	for i, issuer := range []Caller{ann, bob, ann} {
		must(t, s.Issue(t.Context(), issuer, joinToken(c, byte(i))))
	}
	must(t, s.Remove(t.Context(), "ann", false))
	if left := c.Tokens(); len(left) != 1 || left[0].GetId() != "01" {
		t.Errorf("got the join tokens %v, want only bob's", left)
	}
}

func TestTokensCannotOutliveTheirLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c := newStore(t)
		ctx, start := t.Context(), time.Now()
		expires := func(after time.Duration) func(IssuedToken, error) {
			return func(got IssuedToken, err error) {
				if t.Helper(); err != nil || got.Expires.Sub(start) != after {
					t.Errorf("got %v, %v; want an expiry after %v", got.Expires, err, after)
				}
			}
		}
		ann, bob := addAdmin(t, s, "ann", TokenRequest{TTLSeconds: 7200}), addAdmin(t, s, "bob", TokenRequest{})
		time.Sleep(time.Hour)
		for _, seconds := range []float64{0, 3601} {
			_, err := s.CreateToken(ctx, "ann", TokenRequest{Caller: ann, TTLSeconds: seconds})
			wantError(t, err, "cannot extend itself")
		}
		wantError(t, s.SetTokenPolicy(ctx, TokenPolicy{1}), "maxTtlSeconds")
		must(t, s.SetTokenPolicy(ctx, TokenPolicy{4 * 3600}))
		expires(2 * time.Hour)(s.ReplaceToken(ctx, ann))
		must(t, s.RevokeToken(ctx, "ann", ann.TokenID))
		_, err := s.ReplaceToken(ctx, ann)
		wantError(t, err, "no user's API token")
		expires(5 * time.Hour)(s.CreateToken(ctx, "ann", TokenRequest{Caller: bob}))
		expires(5 * time.Hour)(s.ReplaceToken(ctx, bob))
		long := joinToken(c, 1)
		long.TTLSeconds = 5 * 3600
		wantError(t, s.Issue(ctx, bob, long), "at most 4h")

		eve := person("eve", acl.Admin)
		eve.TTL = MaxExternalTTL
		expires(5 * time.Hour)(s.SignIn(ctx, eve))
	})
}

func TestOnlyLocalTokenWithMaximumLifetimeRenewsAnAdmin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := newStore(t)
		must(t, s.SetTokenPolicy(t.Context(), TokenPolicy{3600}))
		ann, login := addAdmin(t, s, "ann", TokenRequest{}), mustSignIn(t, s, person("eve", acl.Admin))
		eve := Caller{login.User, login.ID}
		add(t, s, "ci", 0)
		time.Sleep(time.Minute)
		create := func(name string, c Caller, seconds float64) error {
			_, err := s.CreateToken(t.Context(), name, TokenRequest{Caller: c, TTLSeconds: seconds})
			return err
		}
		must(t, create("ann", ann, 0))
		must(t, create("ann", eve, 60))
		must(t, create("ci", eve, 0))
		wantError(t, create("ann", eve, 0), "cannot extend itself")
	})
}

func TestReplaceTokenCanBeRepeatedAfterALostResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c := newStore(t)
		old := add(t, s, "ann", 0)
		var lost, last IssuedToken
		for range s.replacements.Burst {
			next, err := s.ReplaceToken(t.Context(), Caller{"ann", old.ID})
			must(t, err)
			lost, last = last, next
		}
		_, err := s.ReplaceToken(t.Context(), Caller{"ann", old.ID})
		wantError(t, err, "too many")
		if !c.acceptsToken(t, old) || c.acceptsToken(t, lost) {
			t.Error("want the old token valid, and the lost one revoked")
		}
		if time.Sleep(replaceGrace); c.acceptsToken(t, old) || !c.acceptsToken(t, last) {
			t.Error("want only the last token valid")
		}
	})
}
