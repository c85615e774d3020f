package users

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/offers/acl"
)

func person(name string, role acl.Role) SignIn {
	return SignIn{Name: name, Role: role, Origin: Origin{"corp", "staff", name}, TTL: time.Hour}
}

func mustSignIn(t *testing.T, s *Store, r SignIn) IssuedToken {
	t.Helper()
	issued, err := s.SignIn(t.Context(), r)
	must(t, err)
	return issued
}

func (c fakeCluster) acceptsToken(t *testing.T, issued IssuedToken) bool {
	t.Helper()
	table, err := Decode(Encode(c.Entries(acl.UsersStore)))
	must(t, err)
	_, _, err = table.Verify(issued.Token, time.Now())
	return err == nil
}

func wantRejection(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

type fileWithPlus struct{ fakeCluster }

func (fileWithPlus) InFile(name string) bool { return name == "corp+ops" }

func TestExternalUserCannotBecomeLocal(t *testing.T) {
	s, c := newStore(t)
	s.policy = fileWithPlus{c}
	_, err := s.SignIn(t.Context(), person("ann", acl.Admin))
	wantRejection(t, err, "needs a local user")
	local := add(t, s, "ann", 0)
	ann := mustSignIn(t, s, person("ann", acl.Admin))
	if missing, err := s.NeedsAdmin(""); ann.User != "corp+ann" || !c.acceptsToken(t, local) || !missing || err != nil {
		t.Errorf("user %s replaced the local user or counts as its admin: %v", ann.User, err)
	}
	_, err = s.SignIn(t.Context(), person("ops", acl.Admin))
	wantRejection(t, err, "credentials file")
	_, err = s.Add(t.Context(), AddRequest{Name: "corp+bob", Role: acl.Viewer})
	wantRejection(t, err, "name:")
	_, err = s.CreateToken(t.Context(), ann.User, TokenRequest{})
	wantRejection(t, err, "only through single sign-on")
	wantRejection(t, s.Set(t.Context(), ann.User, acl.Grant{Role: acl.Viewer}), "only through single sign-on")
	wantRejection(t, s.Remove(t.Context(), "ann", false), "last user")
	if must(t, s.Remove(t.Context(), ann.User, false)); c.acceptsToken(t, ann) {
		t.Error("a removed user's token is valid")
	}
}

func TestExternalUserFollowsItsAccount(t *testing.T) {
	s, c := newStore(t)
	add(t, s, "local", 0)
	asViewer := mustSignIn(t, s, person("ann", acl.Viewer))
	namesake, renamed := person("bob", acl.Viewer), person("ann", acl.Admin)
	namesake.Name, renamed.Name = "ann", "anne"
	_, err := s.SignIn(t.Context(), namesake)
	wantRejection(t, err, "another account")
	if got := mustSignIn(t, s, renamed); got.User != asViewer.User || c.acceptsToken(t, asViewer) {
		t.Errorf("got user %s, want %s without its viewer's token", got.User, asViewer.User)
	}
	wantRejection(t, s.Remove(t.Context(), "corp+anne", false), "name of its first login")
}

func TestExternalUsersExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c := newStore(t)
		add(t, s, "local", 0)
		ann := mustSignIn(t, s, person("ann", acl.Viewer))
		for _, step := range []struct {
			wait           time.Duration
			listed, stored int
		}{{time.Minute, 2, 2}, {time.Hour, 1, 2}, {MaxExternalTTL, 1, 2}, {2 * time.Hour, 1, 1}} {
			time.Sleep(step.wait)
			valid := c.acceptsToken(t, ann)
			_, err := s.ExpireExternal(t.Context())
			must(t, err)
			list, err := s.List()
			must(t, err)
			stored := len(c.Entries(acl.UsersStore))
			if len(list) != step.listed || stored != step.stored || valid != (step.listed == 2) {
				t.Errorf("%+v: %d listed, %d stored, valid = %v", step, len(list), stored, valid)
			}
		}
		if remaining, err := s.ExpireExternal(t.Context()); remaining || err != nil {
			t.Errorf("remaining = %v, %v", remaining, err)
		}
	})
}

func TestRemovalReviewsAnAdminWhoseLoginHasEnded(t *testing.T) {
	for name, endLogin := range map[string]func(*testing.T, *Store){
		"expired": func(*testing.T, *Store) {},
		"demoted": func(t *testing.T, s *Store) { mustSignIn(t, s, person("ann", acl.Viewer)) },
		"denied": func(t *testing.T, s *Store) {
			must(t, s.RevokeLogin(t.Context(), "corp+ann", person("ann", acl.Admin).Origin))
		},
	} {
		for _, wholeRule := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				s, c := newStore(t)
				passDays := func() {
					for range 2 {
						time.Sleep(2 * externalRetention)
						_, err := s.ExpireExternal(t.Context())
						must(t, err)
					}
				}
				remove := func() (Review, error) {
					if wholeRule {
						return s.ResetRule(t.Context(), "corp", "staff", acl.Grant{})
					}
					return s.Review("corp+ann", func() error { return s.Remove(t.Context(), "corp+ann", false) })
				}
				add(t, s, "local", 0)
				mustSignIn(t, s, person("ann", acl.Admin))
				mustSignIn(t, s, person("bob", acl.Viewer))
				endLogin(t, s)
				passDays()
				if review, err := remove(); err != nil || fmt.Sprint(review.FormerAdmins) != "[corp+ann]" {
					t.Errorf("%s, wholeRule=%v: got %+v, %v", name, wholeRule, review, err)
				}
				if passDays(); len(c.Entries(acl.UsersStore)) != 1 {
					t.Errorf("%s, wholeRule=%v: the entry outlasts the removal", name, wholeRule)
				}
			})
		}
	}
}

func TestGroupHasDeployerWhileItsRuleExists(t *testing.T) {
	s, c := newStore(t)
	shop := acl.Grant{Role: acl.Deployer, Group: "/shop"}
	check := func(g acl.Grant, want bool) {
		t.Helper()
		_, err := s.ResetRule(t.Context(), "corp", "shop", g)
		must(t, err)
		_, err = s.ExpireExternal(t.Context())
		must(t, err)
		if grants := (acl.Grants{}).With(c.Entries(acl.UsersStore)); (grants["corp+rule:shop"] == shop) != want {
			t.Errorf("got %v, want a deployer in /shop: %v", grants, want)
		}
	}
	check(shop, false) // a rule must not turn authentication on
	add(t, s, "local", 0)
	check(shop, true)
	wantRejection(t, s.Remove(t.Context(), "corp+rule:shop", false), "does not exist")
	check(acl.Grant{}, false)
}

func TestLoginsDoNotLockOthersOut(t *testing.T) {
	s, c := newStore(t)
	add(t, s, "local", 0)
	job := person("shop", acl.Deployer)
	job.Origin = Origin{Provider: "ci", Rule: "shop"}
	first, second := mustSignIn(t, s, job), mustSignIn(t, s, job)
	for range maxTokensPerUser - 1 {
		mustSignIn(t, s, job)
	}
	if c.acceptsToken(t, first) || !c.acceptsToken(t, second) {
		t.Error("want only the oldest token revoked")
	}
	must(t, s.change(t.Context(), func(a all, now time.Time) error {
		for i := range maxExternal {
			r := person(fmt.Sprint("corp+", i), acl.Viewer)
			a[r.Name] = User{Name: r.Name, Grant: r.Grant, Origin: r.Origin, Created: now}
		}
		return nil
	}))
	add(t, s, "another", 0)
	late := person("late", acl.Viewer)
	_, err := s.SignIn(t.Context(), late)
	wantRejection(t, err, "maximum")
	late.Origin.Rule = "ops"
	mustSignIn(t, s, late)
}

func TestJoinTokensOutlastALoginButNotADismissal(t *testing.T) {
	resetRule := func(t *testing.T, s *Store, role acl.Role, revoked int) {
		review, err := s.ResetRule(t.Context(), "corp", "staff", acl.Grant{Role: role})
		kept := slices.ContainsFunc(review.Kept, func(c Credential) bool { return c.Kind == JoinToken })
		if err != nil || len(review.Revoked) != revoked || kept != (revoked == 0) {
			t.Errorf("role %q: got %+v, %v", role, review, err)
		}
	}
	for name, dismiss := range map[string]func(*testing.T, *Store){
		"removed user": func(t *testing.T, s *Store) { must(t, s.Remove(t.Context(), "corp+ann", false)) },
		"demoted user": func(t *testing.T, s *Store) { mustSignIn(t, s, person("ann", acl.Viewer)) },
		"denied login": func(t *testing.T, s *Store) {
			must(t, s.RevokeLogin(t.Context(), "corp+ann", person("ann", acl.Admin).Origin))
		},
		"removed rule": func(t *testing.T, s *Store) { resetRule(t, s, "", 1) },
		"demoted rule": func(t *testing.T, s *Store) { resetRule(t, s, acl.Viewer, 1) },
	} {
		synctest.Test(t, func(t *testing.T) {
			s, c := newStore(t)
			add(t, s, "local", 0)
			ann := mustSignIn(t, s, person("ann", acl.Admin))
			must(t, s.Issue(t.Context(), Caller{ann.User, ann.ID}, joinToken(c, 1)))
			for range 2 {
				time.Sleep(2 * externalRetention)
				_, err := s.ExpireExternal(t.Context())
				must(t, err)
			}
			resetRule(t, s, acl.Admin, 0)
			if dismiss(t, s); len(c.Tokens()) != 0 {
				t.Errorf("%s: the join token is still valid", name)
			}
		})
	}
}

func TestChangedRuleLeavesItsAdminsToALaterReview(t *testing.T) {
	s, _ := newStore(t)
	add(t, s, "local", 0)
	mustSignIn(t, s, person("ann", acl.Admin))
	_, err := s.ResetRule(t.Context(), "corp", "staff", acl.Grant{Role: acl.Viewer})
	must(t, err)
	review, err := s.Review("corp+ann", func() error { return s.Remove(t.Context(), "corp+ann", false) })
	if err != nil || !slices.Equal(review.FormerAdmins, []string{"corp+ann"}) {
		t.Errorf("got %+v, %v, want corp+ann as a former admin", review, err)
	}
}
