package users

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/offers/acl"
)

// annUnder returns a login of a person whom the rules ops, shop and bank all match.
func annUnder(rule string) SignIn {
	r := person("ann", acl.Admin)
	if r.Origin.Rule, r.Keep = rule, []string{"ops", "shop", "bank"}; rule != "ops" {
		r.Grant = acl.Grant{Role: acl.Deployer, Group: "/" + rule}
	}
	return r
}

func TestEachLoginKeepsItsOwnGrant(t *testing.T) {
	s, c := newStore(t)
	add(t, s, "local", 0)
	want := map[string]acl.Grant{}
	for _, rule := range []string{"shop", "bank", "ops", "shop", "bank"} {
		issued := mustSignIn(t, s, annUnder(rule))
		replaced, err := s.ReplaceToken(t.Context(), Caller{issued.User, issued.ID})
		must(t, err)
		want[issued.Token], want[replaced.Token] = annUnder(rule).Grant, annUnder(rule).Grant
		_, err = s.CreateToken(t.Context(), issued.User, TokenRequest{})
		wantRejection(t, err, "only through single sign-on")
	}
	table, err := Decode(Encode(c.Entries(acl.UsersStore)))
	must(t, err)
	for token, grant := range want {
		if name, _, err := table.Verify(token, time.Now()); table.Grants[name] != grant || PersonOf(name) != "corp+ann" {
			t.Errorf("got user %q as %s (%v), want %s", name, table.Grants[name], err, grant)
		}
	}
}

func TestRemovingAPersonRemovesAllItsUsers(t *testing.T) {
	for _, name := range []string{"corp+ann", "corp+ann+rule=bank"} {
		s, c := newStore(t)
		add(t, s, "local", 0)
		other := mustSignIn(t, s, person("anna", acl.Viewer))
		shop, bank := mustSignIn(t, s, annUnder("shop")), mustSignIn(t, s, annUnder("bank"))
		admin := mustSignIn(t, s, annUnder("ops"))
		must(t, s.Issue(t.Context(), Caller{admin.User, admin.ID}, joinToken(c, 1)))
		review, err := s.Review(name, func() error { return s.Remove(t.Context(), name, false) })
		if err != nil || len(review.Revoked) != 1 || !slices.Equal(review.FormerAdmins, []string{admin.User}) {
			t.Errorf("%s: got %+v, %v, want the admin and its join token", name, review, err)
		}
		if c.acceptsToken(t, shop) || c.acceptsToken(t, bank) || c.acceptsToken(t, admin) || !c.acceptsToken(t, other) {
			t.Errorf("%s: want exactly ann's tokens revoked", name)
		}
	}
}

func TestPersonKeepsItsNameWhileOnlyAnExtraUserExists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c := newStore(t)
		add(t, s, "local", 0)
		long := annUnder("bank")
		long.TTL = MaxExternalTTL
		mustSignIn(t, s, annUnder("shop"))
		bank := mustSignIn(t, s, long)
		must(t, s.change(t.Context(), func(a all, _ time.Time) error { delete(a, "corp+ann"); return nil }))
		namesake, renamed := person("bob", acl.Viewer), annUnder("shop")
		namesake.Name, renamed.Name = "ann", "anne"
		_, err := s.SignIn(t.Context(), namesake)
		wantRejection(t, err, "another account")
		if must(t, s.Remove(t.Context(), "corp+ann", false)); c.acceptsToken(t, bank) {
			t.Error("the removed person's token is valid")
		}
		first := mustSignIn(t, s, renamed)
		time.Sleep(2 * renamed.TTL)
		if second := mustSignIn(t, s, long); first.User != "corp+ann" || second.User != first.User {
			t.Errorf("got the users %s and %s, want the person's name while it is free", first.User, second.User)
		}
	})
}

func TestLateRevocationSparesALoginUnderAnotherRule(t *testing.T) {
	s, c := newStore(t)
	add(t, s, "local", 0)
	bank := mustSignIn(t, s, annUnder("bank"))
	if must(t, s.RevokeLogin(t.Context(), bank.User, annUnder("shop").Origin)); !c.acceptsToken(t, bank) {
		t.Error("the token of another rule was revoked")
	}
}

func TestAccountsOfDifferentProvidersMayHaveTheSameSubject(t *testing.T) {
	s, _ := newStore(t)
	add(t, s, "local", 0)
	mustSignIn(t, s, person("ann", acl.Admin))
	if list, err := s.UsersOfAccount("partner", "ann"); len(list) > 0 || err != nil {
		t.Errorf("a login at another provider would replace or revoke %+v (%v)", list, err)
	}
}
