package sso

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"muster/node/users"
	"muster/offers/acl"
)

const maxRuleBody = 2 << 10 // in bytes

// Rule grants a role to the logins that meet all its conditions.
type Rule struct {
	// Claims maps a claim to its required value, in which one * matches any text. A list must contain such a value.
	Claims map[string]string `json:"claims"`
	acl.Grant
	SetBy string `json:"setBy,omitempty"` // the admin who last changed it; ignored in requests
}

// SavedRule is the response to a request that sets a rule.
type SavedRule struct {
	Rule
	Warning string `json:"warning,omitempty"`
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
		"namespace_path", "namespace_id", "organization_id", "repositoryUuid", "workspaceUuid",
	}
	// sharedIssuers sign the ID tokens of all customers of a CI service.
	sharedIssuers = []string{
		"https://token.actions.githubusercontent.com", "https://gitlab.com", "https://agent.buildkite.com",
	}
)

func (r Rule) validate(s Settings) error {
	var selective bool
	for name, pattern := range r.Claims {
		if name == "" || pattern == "" || strings.Count(pattern, "*") > 1 {
			return invalid("claims: %.80q must have a name and a value with at most one *", name+"="+pattern)
		}
		selective = selective || pattern != "*" && !slices.Contains(genericClaims, name)
	}
	switch {
	case !selective:
		return invalid("claims: the rule would admit every account of the provider: add a condition such as groups=ops")
	case s.CI && slices.Contains(sharedIssuers, s.Issuer) && !r.namesOwner():
		return invalid("claims: the rule would admit other people's pipelines: add a condition on one of %s, "+
			"with a * only after a /", strings.Join(ownerClaims, ", "))
	case r.admitsPersonalAccounts(s):
		return invalid("claims: the rule would admit personal Google accounts, which can keep a company's email " +
			"address: add --claim hd=DOMAIN, or name one account with --claim sub=ID")
	}
	return users.CheckGrant(r.Grant)
}

// namesOwner reports whether a condition names the owner of a CI job completely. An owner's name ends with a slash, and
// one of Bitbucket's UUIDs with a brace.
func (r Rule) namesOwner() bool {
	return slices.ContainsFunc(ownerClaims, func(name string) bool {
		prefix, _, wildcard := strings.Cut(r.Claims[name], "*")
		return prefix != "" && (!wildcard || strings.ContainsAny(prefix, "/}"))
	})
}

// isEquivalent reports whether two rules give the same grant to the same logins.
func (r Rule) isEquivalent(other Rule) bool {
	return r.Grant == other.Grant && maps.Equal(r.Claims, other.Claims)
}

// Warning describes how a valid rule may admit more than its author intends, or returns "".
func (r Rule) Warning(s Settings) string {
	if s.CI && !r.namesOwner() {
		return "it may admit any pipeline of this issuer: add a condition on the repository, its owner or sub"
	}
	return ""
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

// RuleNames returns the names of the rules in order of precedence: by role, then by group, then by name.
func (p Provider) RuleNames() []string {
	rank := func(r Rule) int { return slices.Index([]acl.Role{acl.Admin, acl.Deployer, acl.Viewer}, r.Role) }
	return slices.SortedFunc(maps.Keys(p.Rules), func(a, b string) int {
		x, y := p.Rules[a], p.Rules[b]
		return cmp.Or(rank(x)-rank(y), cmp.Compare(x.Group, y.Group), cmp.Compare(a, b))
	})
}

// matchingRules returns the names of the rules that match, in order of precedence.
func (p Provider) matchingRules(c claims) []string {
	return slices.DeleteFunc(p.RuleNames(), func(name string) bool { return !p.Rules[name].matches(c) })
}

// testedClaims returns the names of the claims that any rule tests, sorted.
func (p Provider) testedClaims() []string {
	tested := map[string]string{}
	for _, r := range p.Rules {
		maps.Copy(tested, r.Claims)
	}
	return slices.Sorted(maps.Keys(tested))
}

// groupsFor returns the groups that a login can choose, sorted.
func (p Provider) groupsFor(c claims) (groups []string) {
	for _, r := range p.Rules {
		if r.Group != "" && r.matches(c) {
			groups = append(groups, r.Group)
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// mapClaims returns the user that the first matching rule assigns. If group is set, only its rules apply.
func (p Provider) mapClaims(c claims, group string) (s users.SignIn, err error) {
	names := p.matchingRules(c)
	at := slices.IndexFunc(names, func(name string) bool { return group == "" || p.Rules[name].Group == group })
	switch {
	case c.value("sub") == "":
		return s, denied("the ID token has no subject")
	case len(names) == 0:
		return s, denied("no rule of provider %s matches %s: %s",
			p.Name, c.describeAccount(p.nameClaim()), c.describe(p.testedClaims()))
	case at < 0:
		choices := "no group"
		if groups := p.groupsFor(c); len(groups) > 0 {
			choices += ", or one of " + fmt.Sprint(groups)
		}
		return s, denied("no rule of provider %s admits %s to the group %.200q: choose %.1000s",
			p.Name, c.describeAccount(p.nameClaim()), group, choices)
	}
	s = users.SignIn{Name: names[at], Grant: p.Rules[names[at]].Grant, TTL: p.TTL()}
	s.Origin = users.Origin{Provider: p.Name, Rule: names[at]}
	if p.CI {
		return s, nil
	}
	if s.Name, s.Origin.Subject = userName(c.value(p.nameClaim())), c.value("sub"); s.Name == "" {
		return s, denied("the account has no user name: an admin can choose another claim with "+
			"`muster user sso set %s --name-claim CLAIM`; %s", p.Name, c.describe([]string{p.nameClaim()}))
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
