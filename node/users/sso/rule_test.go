package sso

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"unicode"

	"muster/offers/acl"
)

func TestBroadRulesAreRejectedOrGetAWarning(t *testing.T) {
	github, gitlab := Settings{Issuer: sharedIssuers[0], CI: true}, Settings{Issuer: "https://gitlab.com", CI: true}
	private, google := Settings{Issuer: "https://ci.test", CI: true}, Settings{Issuer: googleIssuer}
	for _, c := range []struct {
		Settings
		conditions, want string
	}{
		{github, "ref=refs/heads/main", "other people's pipelines"},
		{github, "repository=*/shop", "other people's pipelines"},
		{github, "sub=repo:acme*", "other people's pipelines"},
		{github, "repository=acme/*", ""},
		{gitlab, "ref_protected=true", "other people's pipelines"},
		{private, "repositoryUuid={1}", ""},
		{private, "workspaceUuid={1}", ""},
		{private, "sub={1}:*", ""},
		{private, "branchName=main", "warning: it may admit any pipeline"},
		{google, "email=*@example.com", "would admit personal Google accounts"},
		{google, "email=ann@example.com", "would admit personal Google accounts"},
		{google, "email=*@gmail.com", "would admit personal Google accounts"},
		{google, "email=*@example.com sub=*", "would admit personal Google accounts"},
		{google, "email=ann@gmail.com", ""},
		{google, "sub=1", ""},
		{google, "hd=example.com", ""},
		{Settings{Issuer: "https://id.test"}, "email=*@example.com", ""},
	} {
		r, got := rule(acl.Viewer, c.conditions), ""
		if err := r.validate(c.Settings); err != nil {
			got = err.Error()
		} else if warning := r.Warning(c.Settings); warning != "" {
			got = "warning: " + warning
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s at %s: got %q, want %q", c.conditions, c.Issuer, got, c.want)
		}
	}
}

func TestDenialShowsTheTestedValuesSafely(t *testing.T) {
	p := Provider{Name: "corp", Rules: map[string]Rule{"shop": rule(acl.Viewer, "groups=shop")}}
	for want, c := range map[string]object{
		`"groups" is "/shop"`:           {"groups": []string{"/shop"}, "email": "ann@example.com"},
		`"groups" is ["a" "b"]`:         {"groups": []string{"a", "b"}, "phone_number": "untested"},
		`"groups" is "\x1b[2J\n\u202e"`: {"groups": "\x1b[2J\n\u202e"},
		`"] and 180 more`:               {"groups": slices.Repeat([]string{strings.Repeat("x", 1000)}, 200)},
		`"groups" is missing; the provider sent the claims ["\n" "sub"]`: {"\n": 1},
		`overage for more than 200 groups: an admin can use app roles`:   {"_claim_names": object{"groups": "src1"}},
	} {
		c["sub"] = "1"
		data, err := json.Marshal(c)
		must(t, err)
		var decoded claims
		must(t, json.Unmarshal(data, &decoded))
		_, err = p.mapClaims(decoded, "")
		if err == nil {
			t.Fatalf("admitted %s", data)
		}
		if got := err.Error(); !strings.Contains(got, want) || strings.Contains(got, "untested") || len(got) > 2000 ||
			strings.Contains(got, "email_verified") || strings.ContainsFunc(got, unicode.IsControl) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestDenialOffersNoEmptyListOfGroups(t *testing.T) {
	p := Provider{Rules: map[string]Rule{"ops": {Claims: map[string]string{"sub": "1"}}}}
	_, err := p.mapClaims(claims{"sub": []byte(`"1"`)}, "/shop")
	if err == nil || !strings.HasSuffix(err.Error(), "choose no group") {
		t.Errorf("got %v", err)
	}
}
