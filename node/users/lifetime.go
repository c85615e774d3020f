package users

import (
	"cmp"
	"context"
	"slices"
	"time"
)

const (
	tokenPolicyKey = "policy"
	// shortLived is the lifetime up to which an admin's token cannot give its own user a token that outlasts it.
	shortLived = 24 * time.Hour
	// longestMaximum is the longest lifetime of a join token that expires.
	longestMaximum = 10 * 365 * 24 * time.Hour
)

// TokenPolicy limits new API tokens, join tokens and kubeconfigs.
type TokenPolicy struct {
	MaxTTLSeconds float64 `json:"maxTtlSeconds"` // 0 means no limit
}

// MaxTTL returns the longest lifetime, or 0.
func (p TokenPolicy) MaxTTL() time.Duration { return duration(p.MaxTTLSeconds) }

func duration(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

// TokenPolicy returns the cluster's policy.
func (s *Store) TokenPolicy() (TokenPolicy, error) {
	p, _, err := s.tokenPolicy.Get(tokenPolicyKey)
	return p, err
}

// SetTokenPolicy replaces the policy. It does not shorten existing credentials, which could lock out every admin.
func (s *Store) SetTokenPolicy(ctx context.Context, p TokenPolicy) error {
	if p.MaxTTLSeconds != 0 && (p.MaxTTLSeconds < time.Hour.Seconds() || p.MaxTTLSeconds > longestMaximum.Seconds()) {
		return invalid("maxTtlSeconds: %v must be between 1 hour and 10 years, or 0 for no limit", p.MaxTTLSeconds)
	}
	if old, err := s.TokenPolicy(); err != nil || old == p {
		return err
	}
	return s.tokenPolicy.UpdateRecord(ctx, tokenPolicyKey, func(stored *TokenPolicy) { *stored = p })
}

// lifetime returns the requested lifetime if the policy allows it. If none is requested, it returns the default, shortened
// to the maximum. All values are in seconds, and a default or result of 0 means no expiry.
func (s *Store) lifetime(requested, byDefault float64) (float64, error) {
	p, err := s.TokenPolicy()
	switch limit := p.MaxTTLSeconds; {
	case limit == 0:
		return cmp.Or(requested, byDefault), err
	case requested > limit:
		return 0, invalid("ttl: the cluster allows at most %v: see `muster user token policy`", p.MaxTTL())
	default:
		return cmp.Or(requested, min(cmp.Or(byDefault, limit), limit)), nil
	}
}

// issueToken adds a token that an admin has requested.
func (s *Store) issueToken(a all, name string, now time.Time, r TokenRequest) (_ IssuedToken, err error) {
	if IsExternal(name) {
		return IssuedToken{}, forbidden("user %q gets tokens only through single sign-on: "+
			"run `muster login ADDRESS --sso PROVIDER`", name)
	}
	if r.TTLSeconds, err = s.lifetime(r.TTLSeconds, 0); err != nil {
		return IssuedToken{}, err
	}
	for _, own := range a[name].Tokens {
		if own.ID == r.Caller.TokenID && !own.Expires.IsZero() && own.Expires.Sub(own.Created) <= shortLived &&
			(r.TTLSeconds == 0 || r.TTLSeconds > own.Expires.Sub(now).Seconds()) {
			return IssuedToken{}, forbidden("ttl: your token is short-lived, and cannot extend itself beyond %s: "+
				"use a shorter --ttl, or ask another admin", own.Expires.Format(time.RFC3339))
		}
	}
	return a.issue(name, now, r)
}

// ReplaceToken exchanges the token with which the caller has authenticated for one that expires no later. It keeps the
// issuer, who has seen the old token and could otherwise hide it from a Review.
func (s *Store) ReplaceToken(ctx context.Context, c Caller) (out IssuedToken, err error) {
	err = s.change(ctx, func(a all, now time.Time) error {
		tokens := a[c.Name].Tokens
		at := slices.IndexFunc(tokens, func(t Token) bool { return t.ID == c.TokenID })
		if at < 0 {
			return invalid("the request has no user's API token to replace: run `muster login ADDRESS`")
		}
		longest, err := s.lifetime(0, 0)
		if err != nil {
			return err
		}
		text, fresh, err := newToken(now, TokenRequest{TTLSeconds: longest})
		t := &tokens[at]
		if t.ID, t.Hash, t.Replaced = fresh.ID, fresh.Hash, now; longest > 0 && !t.Expired(fresh.Expires) {
			t.Expires = fresh.Expires
		}
		out = IssuedToken{User: c.Name, ID: t.ID, Token: text, Expires: t.Expires, Replaces: c.TokenID}
		return err
	})
	return out, err
}
