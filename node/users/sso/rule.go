package sso

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"muster/node/users"
	"muster/offers/acl"
)

const maxRuleBody = 2 << 10 // in bytes

// Rule grants a role to the ID tokens that meet all its conditions.
type Rule struct {
	// Claims maps a claim to its required value, in which one * matches any text. A list must contain such a value.
	Claims map[string]string `json:"claims"`
	acl.Grant
	SetBy string `json:"setBy,omitempty"` // the admin who last changed it; ignored in requests
}

// Conditions returns the conditions in the form CLAIM=VALUE, sorted.
func (r Rule) Conditions() (out []string) {
	for _, name := range slices.Sorted(maps.Keys(r.Claims)) {
		out = append(out, name+"="+r.Claims[name])
	}
	return out
}

var (
	// genericClaims do not distinguish the accounts of a provider.
	genericClaims = []string{"iss", "aud", "azp", "typ", "nonce", "email_verified"}
	// ownerClaims identify who runs a CI job. Any customer of a public CI service can choose the values of the others.
	ownerClaims = []string{
		"sub", "repository", "repository_id", "repository_owner", "repository_owner_id", "project_path", "project_id",
		"namespace_path", "namespace_id", "organization_id",
	}
)

func (r Rule) validate(ci bool) error {
	var selective, namesOwner bool
	for name, pattern := range r.Claims {
		if name == "" || pattern == "" || strings.Count(pattern, "*") > 1 {
			return invalid("claims: %.80q must have a name and a value with at most one *", name+"="+pattern)
		}
		prefix, _, wildcard := strings.Cut(pattern, "*")
		selective = selective || pattern != "*" && !slices.Contains(genericClaims, name)
		namesOwner = namesOwner || slices.Contains(ownerClaims, name) && (!wildcard || strings.Contains(prefix, "/"))
	}
	switch {
	case !selective:
		return invalid("claims: the rule would admit every account of the provider: add a condition such as groups=ops")
	case ci && !namesOwner:
		return invalid("claims: the rule would admit other people's pipelines: add a condition on one of %s, "+
			"with a * only after a /", strings.Join(ownerClaims, ", "))
	}
	return users.CheckGrant(r.Grant)
}

func (r Rule) matches(c claims) bool {
	for name, pattern := range r.Claims {
		prefix, suffix, wildcard := strings.Cut(pattern, "*")
		if !slices.ContainsFunc(c.values(name), func(value string) bool {
			rest, ok := strings.CutPrefix(value, prefix)
			return value == pattern || wildcard && ok && strings.HasSuffix(rest, suffix)
		}) {
			return false
		}
	}
	return true
}

// claims is the payload of a verified ID token.
type claims map[string]json.RawMessage

// values returns a claim's value as text, or those of its elements. An unverified email address has no value.
func (c claims) values(name string) (out []string) {
	if name == "email" && !slices.Contains(c.values("email_verified"), "true") {
		return nil
	}
	var list []json.RawMessage
	if json.Unmarshal(c[name], &list) != nil {
		list = []json.RawMessage{c[name]}
	}
	for _, raw := range list {
		var text string
		if json.Unmarshal(raw, &text) != nil && len(raw) > 0 && raw[0] != '{' && raw[0] != '[' {
			text = string(raw) // a number or a Boolean
		}
		if text != "" {
			out = append(out, text)
		}
	}
	return out
}

// value returns the value of a claim that has exactly one, or "".
func (c claims) value(name string) string {
	if values := c.values(name); len(values) == 1 {
		return values[0]
	}
	return ""
}

// RuleNames returns the names of the rules in order of precedence: by role, then by group, then by name.
func (p Provider) RuleNames() []string {
	rank := func(r Rule) int { return slices.Index([]acl.Role{acl.Admin, acl.Deployer, acl.Viewer}, r.Role) }
	return slices.SortedFunc(maps.Keys(p.Rules), func(a, b string) int {
		x, y := p.Rules[a], p.Rules[b]
		return cmp.Or(rank(x)-rank(y), cmp.Compare(x.Group, y.Group), cmp.Compare(a, b))
	})
}

// mapClaims returns the user that the rules assign to an ID token.
func (p Provider) mapClaims(c claims) (s users.SignIn, err error) {
	subject, nameClaim, hint := c.value("sub"), cmp.Or(p.NameClaim, "email"), ""
	if c["email"] != nil && c.value("email") == "" {
		hint = "; the provider has not verified the email address (email_verified is not true)"
	}
	account := fmt.Sprintf("the subject %.200q", subject)
	anyEmail := strings.Trim(string(c["email"]), `"`) // may be unverified
	if name := cmp.Or(c.value(nameClaim), anyEmail, c.value("preferred_username")); name != "" {
		account = fmt.Sprintf("%.80q with %s", name, account)
	}
	names := p.RuleNames()
	at := slices.IndexFunc(names, func(name string) bool { return p.Rules[name].matches(c) })
	switch {
	case subject == "":
		return s, denied("the ID token has no subject")
	case at < 0:
		return s, denied("no rule of provider %s matches %s, whose ID token has the claims %.600s%s",
			p.Name, account, strings.Join(slices.Sorted(maps.Keys(c)), ", "), hint)
	}
	s = users.SignIn{Name: names[at], Grant: p.Rules[names[at]].Grant, TTL: p.TTL()}
	s.Origin = users.Origin{Provider: p.Name, Rule: names[at]}
	if p.CI {
		return s, nil
	}
	if s.Name, s.Origin.Subject = userName(c.value(nameClaim)), subject; s.Name == "" {
		return s, denied("the claim %q gives no user name%s: an admin can choose another with "+
			"`muster user sso %s --name-claim CLAIM`", nameClaim, hint, p.Name)
	}
	return s, nil
}

// userName makes a claim's value safe for URLs and HTTP Basic credentials. Different values remain different.
func userName(value string) string {
	name := regexp.MustCompile(`[^A-Za-z0-9._@+-]`).ReplaceAllString(value, "_")
	if name == value && len(name) <= maxName {
		return name
	}
	return fmt.Sprintf("%.47s~%.8x", name, sha256.Sum256([]byte(value)))
}
