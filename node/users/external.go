package users

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/node/feature"
	"muster/node/limits"
	"muster/offers/acl"
)

// Paths of single sign-on. They need no credentials.
const (
	LoginPath         = "/muster/v1/login"
	LoginBeginPath    = LoginPath + "/begin"
	LoginFinishPath   = LoginPath + "/finish"
	LoginExchangePath = LoginPath + "/exchange"
)

const (
	// MaxExternalTTL limits the lifetime of an external user's token.
	MaxExternalTTL = 24 * time.Hour
	// externalRetention is how long a removed external user keeps its entry without a role. See Store.Remove.
	externalRetention = MaxExternalTTL + time.Hour

	reservedPerRule = 10 // entries that a rule can have even beyond maxExternal
	maxLogins       = 10 // tokens per user of a person

	providerSeparator = "+"      // not valid in the name of a local user
	ruleSeparator     = "+rule:" // not valid in the name of any user
)

// maxExternal limits the entries of external users, including removed ones.
var maxExternal = int(limits.SSOUsers.Total)

// IsExternal reports whether a user comes from a single sign-on provider.
func IsExternal(name string) bool { return strings.Contains(name, providerSeparator) }

// ProviderOf returns the name of an external user's provider.
func ProviderOf(name string) string {
	provider, _, _ := strings.Cut(name, providerSeparator)
	return provider
}

// Origin records how an external user was admitted.
type Origin struct {
	Provider string `json:"provider"`
	Rule     string `json:"rule"`
	Subject  string `json:"subject,omitempty"` // the provider's ID of a person; the jobs of a CI rule share a user
}

// SignIn is a login that a provider has verified.
type SignIn struct {
	Name string // without the provider
	acl.Grant
	Origin Origin
	TTL    time.Duration
	// Keep lists the rules under which the person's earlier tokens must stay valid.
	Keep []string
}

// CheckGrant returns an error unless a user can have the grant.
func CheckGrant(g acl.Grant) error { return checkGrant(g) }

// checkLocal returns an error for an external user, whose role and tokens come only from logins.
func checkLocal(name string) error {
	if IsExternal(name) {
		return invalid("user %.80q gets its role and tokens only through single sign-on: see `muster user sso list`", name)
	}
	return nil
}

// external returns the entries of external users, including removed ones, by name.
func (a all) external() (out []User) {
	for _, name := range slices.Sorted(maps.Keys(a)) {
		if IsExternal(name) && !isRuleEntry(name) {
			out = append(out, a[name])
		}
	}
	return out
}

// localSize returns the encoded size of the entries that count towards MaxEncoded.
func localSize(entries map[string][]byte) int {
	entries = maps.Clone(entries)
	maps.DeleteFunc(entries, func(name string, _ []byte) bool { return IsExternal(name) })
	return len(Encode(entries))
}

// SignIn creates or updates an external user, and gives it a token. If it has too many, the oldest is revoked.
func (s *Store) SignIn(ctx context.Context, r SignIn) (out IssuedToken, err error) {
	seconds, err := s.lifetime(0, min(cmp.Or(r.TTL, time.Hour), MaxExternalTTL).Seconds())
	if err != nil {
		return out, err
	}
	issuer := Caller{Name: "sso:" + r.Origin.Provider}
	err = s.change(ctx, func(a all, now time.Time) error {
		a.expireExternal(now)
		name, err := s.nameFor(a, r)
		if err != nil {
			return err
		}
		if s.policy.InFile(name) {
			return forbidden("the name %q belongs to a principal in the credentials file", name)
		}
		if err := a.admitExternal(name, r.Origin); err != nil {
			return err
		}
		u, limit := a[name], maxLogins
		if u.Grant != r.Grant || u.Origin != r.Origin { // earlier tokens must not gain the new rights
			if u.Name != "" && r.Role != acl.Admin {
				if err := s.revokeJoinTokens(ctx, name); err != nil {
					return err
				}
			}
			u = User{
				Name: name, Grant: r.Grant, Origin: r.Origin, Created: now, AddedBy: issuer.Name,
				WasAdmin: u.needsAdminReview(),
			}
		}
		if r.Origin.Subject == "" {
			limit = maxTokensPerUser
		}
		u.Tokens = u.Tokens[max(0, len(u.Tokens)+1-limit):]
		a[name] = u
		a.putRuleEntry(r.Origin.Provider, r.Origin.Rule, r.Grant)
		out, err = a.issue(name, now, TokenRequest{TTLSeconds: seconds, Caller: issuer})
		return err
	})
	return out, err
}

func (a all) admitExternal(name string, from Origin) error {
	entries, ofRule := a.external(), 0
	for _, u := range entries {
		if u.Origin.Provider == from.Provider && u.Origin.Rule == from.Rule {
			ofRule++
		}
	}
	isNamesake := func(u User) bool { return u.Role != "" && u.Origin.Subject != from.Subject }
	switch _, exists := a[name]; {
	case len(a.sorted(false)) == 0: // otherwise logins and expiries would turn authentication on and off
		return forbidden("single sign-on needs a local user: add one with `muster user add`")
	case slices.ContainsFunc(a.usersOfPerson(name), isNamesake):
		return forbidden("another account of the provider is logged in as %q", PersonOf(name))
	case !exists && len(entries) >= maxExternal && ofRule >= reservedPerRule:
		return feature.Errorf(http.StatusTooManyRequests, "the maximum of %d single sign-on users have logged in "+
			"recently: try again later, or use a local user", maxExternal)
	}
	return nil
}

// RuleEntryOf returns the name of the entry that stands for the rule of a CI job's user, if that rule is for deployers.
func RuleEntryOf(user string) string {
	return strings.Replace(user, providerSeparator, ruleSeparator, 1)
}

func isRuleEntry(name string) bool { return strings.Contains(name, ruleSeparator) }

// putRuleEntry stores a deployer without tokens that stands for a rule. Nodes confine the workloads of a group only
// while it has a deployer, and that must not end when the group's logins expire.
func (a all) putRuleEntry(provider, rule string, g acl.Grant) {
	if name := provider + ruleSeparator + rule; g.Role == acl.Deployer && len(a.sorted(false)) > 0 {
		a[name] = User{Name: name, Grant: g, Origin: Origin{Provider: provider, Rule: rule}}
	}
}

// ResetRule removes the users that a provider's rule has admitted, or all the provider's users if rule is "".
// The grant is the rule's new one, or empty if the rule is being removed.
// Unless it is that of an admin, the users' join tokens are revoked.
func (s *Store) ResetRule(ctx context.Context, provider, rule string, g acl.Grant) (Review, error) {
	return s.reviewUsers(func() (names []string, err error) {
		err = s.change(ctx, func(a all, now time.Time) error {
			remove := a.removeExternal
			if g.Role != "" { // the response to a changed rule has no Review
				remove = a.closeLogin
			}
			names = a.removeUsersOfRule(provider, rule, func(u User) { remove(u, now) })
			if a.putRuleEntry(provider, rule, g); g.Role == acl.Admin {
				return nil
			}
			return s.revokeJoinTokens(ctx, names...)
		})
		return names, err
	})
}

// removeUsersOfRule returns the users' names, including those whose logins have expired.
func (a all) removeUsersOfRule(provider, rule string, remove func(User)) (names []string) {
	for name, u := range a {
		switch {
		case !IsExternal(name), u.Origin.Provider != provider, rule != "" && u.Origin.Rule != rule:
		case isRuleEntry(name):
			delete(a, name)
		default:
			if names = append(names, name); u.Role != "" || u.WasAdmin {
				remove(u)
			}
		}
	}
	return names
}

// removeExternal removes a user at the request of an admin, who receives a Review.
func (a all) removeExternal(u User, now time.Time) { a[u.Name] = u.removed(now) }

// closeLogin removes a user whose login has expired or was denied, or whose rule has changed. A later removal still
// reviews a former admin.
func (a all) closeLogin(u User, now time.Time) {
	entry := u.removed(now)
	entry.WasAdmin = u.needsAdminReview()
	a[u.Name] = entry
}

func (u User) removed(now time.Time) User {
	return User{Name: u.Name, Group: u.Group, Origin: u.Origin, Created: now}
}

func (u User) needsAdminReview() bool { return u.Role == acl.Admin || u.WasAdmin }

// ExpireExternal deletes external users' expired tokens, and removes the users without tokens. It reports whether any
// entry remains for a later call.
func (s *Store) ExpireExternal(ctx context.Context) (remaining bool, err error) {
	if users, err := s.table.List(); err != nil || len(all(users).external()) == 0 {
		return false, err
	}
	return true, s.change(ctx, func(a all, now time.Time) error {
		a.expireExternal(now)
		issuers, err := s.listIssuers() // they stay known, so that removing them or their rule finds their credentials
		for _, u := range a.external() {
			if u.Role == "" && now.Sub(u.Created) > externalRetention && !issuers[u.Name] && !u.WasAdmin {
				delete(a, u.Name)
			}
		}
		return err
	})
}

func (a all) expireExternal(now time.Time) {
	for _, u := range a.external() {
		u.Tokens = slices.DeleteFunc(u.Tokens, func(t Token) bool { return t.Expired(now) })
		switch {
		case len(u.Tokens) > 0:
			a[u.Name] = u
		case u.Role != "":
			a.closeLogin(u, now)
		}
	}
}
