package sso

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/feature"
	"muster/node/users"
	"muster/offers/acl"
	"muster/offers/registry"
)

const annAs = "corp+ann@example.com "

func annUnder(rule string) string { return "corp+ann@example.com+rule=" + rule + " " }

func inGroups(names ...string) object { return object{"groups": append([]string{}, names...)} }

func TestUserInfoCompletesTheIDToken(t *testing.T) {
	r := newRig(t)
	r.userInfo = object{"email": "ann@example.com", "email_verified": true, "groups": []string{"ops"}}
	r.wantUser(r.login(object{"email_verified": omitted{}}, ""), annAs+"admin")
	r.wantUser(r.login(object{"email": omitted{}, "email_verified": omitted{}}, ""), annAs+"admin")
	r.wantUser(r.login(object{"email": "", "email_verified": nil, "groups": nil}, ""), annAs+"admin")
	r.wantUser(r.login(object{"email_verified": omitted{}, "groups": "dev"}, ""), annAs+"viewer")
	r.login(object{"email_verified": false}, "not verified")
	r.login(object{"email": "bob@example.com", "email_verified": omitted{}}, "not verified")

	r.userInfo = object{"email": "bob@example.com"}
	r.login(object{"sub": "2", "email": omitted{}}, "not verified")
	r.userInfo = object{"email": "bob@example.com", "email_verified": true} // a cached response would be ann's
	r.wantUser(r.login(object{"sub": "2", "email": omitted{}}, ""), "corp+bob@example.com viewer")
}

func TestNullInUserInfoCountsAsAbsent(t *testing.T) {
	r := newRig(t)
	r.userInfo = object{"email": "ann@example.com", "email_verified": nil, "groups": []string{"ops"}}
	r.wantUser(r.login(nil, ""), annAs+"admin")
	r.login(object{"email_verified": omitted{}}, "not verified")
}

func TestSignedUserInfoNeedsAValidSignature(t *testing.T) {
	r := newRig(t)
	valid, other := r.job(inGroups("ops")).IDToken, r.job(inGroups("dev")).IDToken
	r.userInfo = valid[:strings.LastIndex(valid, ".")] + other[strings.LastIndex(other, "."):]
	r.login(object{"email": omitted{}}, "failed to verify")
	r.userInfo = valid
	r.wantUser(r.login(object{"email": omitted{}}, ""), annAs+"admin")
}

func TestFailedUserInfoNeitherGrantsNorRevokes(t *testing.T) {
	for reason, response := range map[string]any{
		"status 503":            http.StatusServiceUnavailable,
		"status 401":            http.StatusUnauthorized,
		"is not the ID token's": object{"sub": "other", "groups": "ops"},
		`its subject "" is not`: object{"sub": nil, "groups": "ops"},
		"malformed jwt":         "text",
	} {
		r := newRig(t)
		r.userInfo = inGroups("ops")
		admin := r.login(nil, "")
		r.userInfo = response
		r.login(object{"email": omitted{}}, reason) // no rule matches the ID token
		r.wantUser(r.login(nil, ""), annUnder("all")+"viewer")
		r.wantUser(admin, annAs+"admin")
		r.wantUser(r.login(object{"sub": "2", "email": "bob@example.com"}, ""), "corp+bob@example.com viewer")
		r.wantUser(r.login(inGroups("dev"), ""), annAs+"viewer") // needs no UserInfo
	}
}

func TestDeniedLoginRevokesOnlyItsAccountsTokens(t *testing.T) {
	r := newRig(t)
	r.call("DELETE /sso/corp/rules/all", nil, "")
	ann, bob := r.login(inGroups("ops"), ""), r.login(object{"sub": "2", "email": "bob@example.com", "groups": "ops"}, "")
	job := r.call("POST /login/exchange", r.job(nil), "")
	r.call("POST /login/exchange", r.job(object{"ref_protected": false}), "no rule")
	r.login(object{"sub": "3"}, "no rule") // another account with ann's address
	r.login(object{"nonce": "other"}, "nonce does not match")
	r.wantUser(ann, annAs+"admin")

	r.records = nil
	for range 2 {
		r.login(inGroups("dev"), "no rule")
	}
	r.wantUser(ann, "")
	r.wantUser(bob, "corp+bob@example.com admin")
	r.wantUser(job, "ci+shop deployer")
	if got := fmt.Sprint(r.records); strings.Count(got, "rule=ops no longer matches") != 1 {
		t.Errorf("got the audit records %s, want one of the revocation", got)
	}
	r.wantUser(r.login(inGroups("ops"), ""), annAs+"admin")
	r.wantUser(ann, "")
}

// newTeamsRig returns a rig with rules for the deployers of /bank, /mail and /shop.
func newTeamsRig(t *testing.T) *rig {
	r := newRig(t)
	for _, name := range []string{"bank", "mail", "shop"} {
		team := rule(acl.Deployer, "groups="+name)
		team.Group = "/" + name
		r.call("PUT /sso/corp/rules/"+name, team, "")
		team.Claims["repository"] = "acme/shop"
		r.call("PUT /sso/ci/rules/"+name, team, "")
	}
	return r
}

func (r *rig) loginTo(group string, changes object, reason string) []byte {
	r.Helper()
	request := r.authorize(changes)
	request.Group = group
	return r.call("POST /login/finish", request, reason)
}

func TestLoginChoosesAmongMatchingGroups(t *testing.T) {
	r, both := newTeamsRig(t), inGroups("shop", "bank")
	login := func(changes object, group string, offer bool, reason string) []byte {
		request := r.authorize(changes)
		request.Group, request.OfferGroups = group, offer
		return r.call("POST /login/finish", request, reason)
	}
	want := func(response []byte, hasToken bool, group string, groups ...string) {
		t.Helper()
		var got Result
		must(t, json.Unmarshal(response, &got))
		list, err := r.feature.cfg.Users.UsersOfAccount("corp", "1")
		isIssued := func(u users.User) bool { return u.Name == got.User && u.Group == group }
		if slices.ContainsFunc(list, isIssued) != hasToken || (got.Token != "") != hasToken ||
			!slices.Equal(got.Groups, groups) {
			t.Errorf("got %s and %+v (%v), want group %q and the choice %q", response, list, err, group, groups)
		}
	}
	want(login(inGroups("shop"), "", true, ""), true, "/shop")
	bank := login(both, "", false, "")
	want(bank, true, "/bank", "/bank", "/shop")
	shop := login(both, "/shop", true, "")
	want(shop, true, "/shop")
	r.wantUser(bank, annUnder("bank")+"deployer")

	want(login(both, "", true, ""), false, "", "/bank", "/shop")
	login(both, "/mail", false, "one of [/bank /shop]")
	r.wantUser(shop, annAs+"deployer")
	login(inGroups("bank"), "/shop", false, "one of [/bank]")
	r.wantUser(shop, "")
	shop = login(both, "/shop", false, "")
	login(inGroups("bank", "mail"), "", true, "")
	r.wantUser(shop, "")
	want(login(inGroups("ops", "shop", "bank"), "", true, ""), true, "")

	job := r.job(both)
	job.Group = "/shop"
	r.wantUser(r.call("POST /login/exchange", job, ""), "ci+shop deployer")
}

func TestLoginRevokesOnlyTheGroupsThatNoLongerMatch(t *testing.T) {
	r, three := newTeamsRig(t), inGroups("shop", "bank", "mail")
	shop, bank, mail := r.loginTo("/shop", three, ""), r.loginTo("/bank", three, ""), r.loginTo("/mail", three, "")
	r.wantUser(shop, annAs+"deployer")
	r.wantUser(bank, annUnder("bank")+"deployer")

	r.records = nil
	r.loginTo("/shop", inGroups("shop", "mail"), "")
	r.wantUser(bank, "")
	r.wantUser(mail, annUnder("mail")+"deployer")
	if got := fmt.Sprint(r.records); strings.Count(got, "no longer matches") != 1 || !strings.Contains(got, "rule=bank") {
		t.Errorf("got the audit records %s, want one of the revocation", got)
	}

	r.call("PUT /sso/corp/rules/mail", rule(acl.Admin, "groups=mail"), "")
	r.wantUser(mail, "")
	admin := r.login(three, "")
	r.wantUser(admin, annUnder("mail")+"admin")
	r.wantUser(shop, annAs+"deployer")
	r.call("DELETE /sso/corp/rules/mail", nil, "")
	r.wantUser(admin, "")

	bank = r.loginTo("/bank", three, "")
	r.login(object{"email": "ann@other.test"}, "no rule")
	r.wantUser(shop, "")
	r.wantUser(bank, "")
}

func TestRateLimitedLoginStillRevokes(t *testing.T) {
	r, both := newTeamsRig(t), inGroups("shop", "bank")
	r.feature.byUser = feature.MemberLimit{Interval: time.Hour, Burst: 1}
	shop := r.loginTo("/shop", both, "")
	r.loginTo("/bank", both, "too often")
	r.wantUser(shop, annAs+"deployer")
	r.login(inGroups("bank"), "too often")
	r.wantUser(shop, "")
}

func TestJoinTokensLastAsLongAsTheAdminsRuleMayMatch(t *testing.T) {
	r := newTeamsRig(t)
	store, both := r.feature.cfg.Users, inGroups("ops", "shop")
	r.call("PUT /sso/corp/rules/sre", rule(acl.Admin, "groups=sre"), "")
	var admin Result
	must(t, json.Unmarshal(r.login(inGroups("sre"), ""), &admin))
	token := &registry.Token{Id: new(registry.TokenID([]byte{1})), SecretHash: []byte{1}, Role: new("any")}
	add := &registry.Op{Op: &registry.Op_AddToken{AddToken: &registry.AddToken{Token: token}}}
	must(t, store.Issue(t.Context(), users.Caller{Name: admin.User}, users.IssueRequest{
		Kind: users.JoinToken, ID: token.GetId(), Create: func(float64) error { return r.log.State.Apply(add) },
	}))
	wantTokens := func(after string, want int) {
		t.Helper()
		if got := len(r.log.State.Tokens()); got != want {
			t.Errorf("after %s: got %d join tokens, want %d", after, got, want)
		}
	}
	must(t, json.Unmarshal(r.login(both, ""), &admin))
	wantTokens("a move to another rule for admins", 1)
	must(t, store.RevokeToken(t.Context(), admin.User, admin.ID))
	_, err := store.ExpireExternal(t.Context())
	must(t, err)

	r.userInfo = http.StatusServiceUnavailable
	r.wantUser(r.login(nil, ""), annUnder("all")+"viewer")
	r.loginTo("/shop", both, "")
	wantTokens("a failure of UserInfo", 1)
	r.login(inGroups("shop"), "")
	wantTokens("leaving ops", 0)
}
