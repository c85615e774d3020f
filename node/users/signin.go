package users

import (
	"cmp"
	"context"
	"slices"
	"time"

	"muster/offers/acl"
)

// SignIn is an identity that a provider of single sign-on has verified.
type SignIn struct {
	Name string
	acl.Grant
	Provider    string
	Subject     string // the provider's stable ID; "" if several subjects share the user
	Description string
	TTL         time.Duration // shortened to the cluster's maximum
}

// SignIn creates or updates a provider's user, and gives it a token. The oldest token makes way if the user has too many.
func (s *Store) SignIn(ctx context.Context, r SignIn) (out IssuedToken, err error) {
	seconds, err := s.lifetime(0, r.TTL.Seconds())
	if err := cmp.Or(err, checkName(r.Name), checkGrant(r.Grant)); err != nil {
		return out, err
	}
	if r.Provider == "" || r.TTL <= 0 {
		return out, invalid("single sign-on needs a provider and a lifetime")
	}
	issuer := "sso:" + r.Provider
	err = s.change(ctx, func(a all, now time.Time) error {
		u := a[r.Name]
		switch count := len(a.sorted(false)); {
		case count == 0:
			return forbidden("single sign-on cannot add the first user: run `muster cluster secure --admin NAME`")
		case s.policy.InFile(r.Name), u.Role != "" && (u.Provider != r.Provider || u.Subject != r.Subject):
			return forbidden("the name %q belongs to a local user or to another account", r.Name)
		case u.Role == "" && count >= maxUsers:
			return invalid("the cluster already has the maximum of %d users", maxUsers)
		case u.Role == "":
			u = User{Name: r.Name, Created: now, AddedBy: issuer, Provider: r.Provider, Subject: r.Subject}
		}
		u.Tokens = slices.DeleteFunc(u.Tokens, func(t Token) bool { return t.Expired(now) })
		u.Grant, u.Tokens = r.Grant, u.Tokens[max(0, len(u.Tokens)+1-maxTokensPerUser):]
		a[r.Name] = u
		out, err = a.issue(r.Name, now, TokenRequest{Description: r.Description, TTLSeconds: seconds, Caller: Caller{Name: issuer}})
		return err
	})
	return out, err
}
