package sso

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"muster/offers/acl"
)

const annAs = "corp+ann@example.com "

func inGroups(names ...string) object { return object{"groups": append([]string{}, names...)} }

func TestUserInfoCompletesTheIDToken(t *testing.T) {
	r := newRig(t)
	r.userInfo = object{"email": "ann@example.com", "email_verified": true, "groups": []string{"ops"}}
	r.wantUser(r.login(object{"email_verified": omitted{}}, ""), annAs+"admin")
	r.wantUser(r.login(object{"email": omitted{}, "email_verified": omitted{}}, ""), annAs+"admin")
	r.wantUser(r.login(object{"email_verified": omitted{}, "groups": "dev"}, ""), annAs+"viewer")
	r.login(object{"email_verified": false}, "not verified")
	r.login(object{"email": "bob@example.com", "email_verified": omitted{}}, "not verified")

	r.userInfo = object{"email": "bob@example.com"}
	r.login(object{"sub": "2", "email": omitted{}}, "not verified")
	r.userInfo = object{"email": "bob@example.com", "email_verified": true} // a cached response would be ann's
	r.wantUser(r.login(object{"sub": "2", "email": omitted{}}, ""), "corp+bob@example.com viewer")
}

func TestFailedUserInfoNeitherGrantsNorRevokes(t *testing.T) {
	for reason, response := range map[string]any{
		"status 503":                  http.StatusServiceUnavailable,
		"status 401":                  http.StatusUnauthorized,
		"is not the ID token's":       object{"sub": "other", "groups": "ops"},
		"failed to decode userinfo: ": object{"sub": []int{}},
	} {
		r := newRig(t)
		r.userInfo = inGroups("ops")
		admin := r.login(nil, "")
		r.userInfo = response
		r.login(object{"email": omitted{}}, reason) // no rule matches the ID token
		r.login(nil, reason)                        // only the rule for viewers does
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

func TestLoginChoosesAmongMatchingGroups(t *testing.T) {
	r := newRig(t)
	for _, name := range []string{"bank", "mail", "shop"} {
		team := rule(acl.Deployer, "groups="+name)
		team.Group = "/" + name
		r.call("PUT /sso/corp/rules/"+name, team, "")
		team.Claims["repository"] = "acme/shop"
		r.call("PUT /sso/ci/rules/"+name, team, "")
	}
	both := inGroups("shop", "bank")
	login := func(changes object, group string, offer bool, reason string) []byte {
		request := r.authorize(changes)
		request.Group, request.OfferGroups = group, offer
		return r.call("POST /login/finish", request, reason)
	}
	want := func(response []byte, hasToken bool, group string, groups ...string) {
		t.Helper()
		var got Result
		must(t, json.Unmarshal(response, &got))
		u, err := r.feature.cfg.Users.FindAccount("corp", "1")
		if (got.Token != "") != hasToken || u.Group != group || !slices.Equal(got.Groups, groups) || err != nil {
			t.Errorf("got %s in group %q (%v), want %q and the choice %q", response, u.Group, err, group, groups)
		}
	}
	want(login(inGroups("shop"), "", true, ""), true, "/shop")
	bank := login(both, "", false, "")
	want(bank, true, "/bank", "/bank", "/shop")
	shop := login(both, "/shop", true, "")
	want(shop, true, "/shop")
	r.wantUser(bank, "")

	want(login(both, "", true, ""), false, "/shop", "/bank", "/shop")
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
