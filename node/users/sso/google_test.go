package sso

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature"
	"muster/node/users"
	"muster/offers/acl"
)

// googleRig is a leader with stored rules for Google, of which staff has no condition on hd.
type googleRig struct {
	*rig
	provider Provider
}

func newGoogleRig(t *testing.T) googleRig {
	r := googleRig{newLeader(t), Provider{
		Name: "g", Issuer: googleIssuer, ClientSecret: "secret",
		Rules: map[string]Rule{
			"staff": rule(acl.Admin, "email=*@example.com"),
			"gmail": rule(acl.Viewer, "email=bob@gmail.com"),
		},
	}}
	synctest.Wait()
	must(t, r.feature.providers.UpdateRecord(t.Context(), "g", func(p *Provider) { *p = r.provider }))
	return r
}

// admit issues a token without testing the rule's conditions.
func (r googleRig) admit(name, rule string) []byte {
	issued, err := r.feature.cfg.Users.SignIn(r.Context(), users.SignIn{
		Name: name, Grant: r.provider.Rules[rule].Grant, Origin: users.Origin{Provider: "g", Rule: rule, Subject: name},
	})
	must(r.T, err)
	response, err := json.Marshal(issued)
	must(r.T, err)
	return response
}

// signIn logs in with verified claims. hd is "" for a personal account.
func (r googleRig) signIn(email, hd string) ([]byte, error) {
	data, err := json.Marshal(object{"sub": email, "email": email, "email_verified": true, "hd": hd})
	must(r.T, err)
	var c claims
	must(r.T, json.Unmarshal(data, &c))
	request := httptest.NewRequest(http.MethodPost, users.LoginFinishPath, nil)
	result, denial := r.feature.signIn(request, r.provider, verifiedLogin{claims: c.withoutEmpty()})
	response, err := json.Marshal(result)
	must(r.T, err)
	return response, denial
}

func (r googleRig) wantStored(want string) {
	r.Helper()
	p, err := r.feature.find("g")
	must(r.T, err)
	got := strings.Join(append(p.Rules["staff"].Conditions(), p.Rules["gmail"].Conditions()...), " ")
	if got != want || p.ClientSecret != "secret" {
		r.Errorf("got the conditions %q and the client secret %q, want %q", got, p.ClientSecret, want)
	}
}

func TestStoredGoogleRuleAdmitsNoPersonalAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newGoogleRig(t)
		for _, c := range []struct {
			email, hd string
			admitted  bool
		}{
			{"left@example.com", "", false},
			{"ann@example.com", "example.com", true},
			{"eve@example.com", "parent.example", true},
			{"ann@other.example", "other.example", false},
			{"bob@gmail.com", "", true},
		} {
			_, err := r.signIn(c.email, c.hd)
			if (err == nil) != c.admitted || (err != nil && feature.Status(err) != http.StatusForbidden) {
				t.Errorf("%+v: got %v", c, err)
			}
		}
	})
}

func TestNewLeaderRestrictsGoogleRulesAndRevokesTheirTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newGoogleRig(t)
		personal, bob := r.admit("left", "staff"), r.admit("bob", "gmail")
		r.elect()
		synctest.Wait()
		r.wantStored("email=*@example.com hd=* email=bob@gmail.com")
		r.wantUser(personal, "")
		r.wantUser(bob, "g+bob viewer")

		ann, err := r.signIn("ann@example.com", "example.com")
		must(t, err)
		r.elect()
		synctest.Wait()
		r.wantUser(ann, "g+ann@example.com admin")
	})
}

func TestGoogleTokensAreRevokedWhileTheKeyIsLocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newGoogleRig(t)
		personal := r.admit("left", "staff")
		r.keys.locked.Store(true)
		r.elect()
		synctest.Wait()
		r.wantUser(personal, "")

		r.keys.locked.Store(false)
		synctest.Sleep(time.Minute)
		r.wantStored("email=*@example.com hd=* email=bob@gmail.com")
	})
}

func TestGoogleRuleWithoutADomainIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newGoogleRig(t)
		r.call("PUT /sso/g/rules/staff", r.provider.Rules["staff"], "hd=DOMAIN")
		r.call("PUT /sso/g/rules/staff", rule(acl.Admin, "email=*@example.com hd=example.com"), "")
	})
}
