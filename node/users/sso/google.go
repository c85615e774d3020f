package sso

import (
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/offers/registry"
)

const googleIssuer = "https://accounts.google.com"

// admitsPersonalAccounts reports whether a rule for Google names neither a company's domain nor a single account.
func (r Rule) admitsPersonalAccounts(s Settings) bool {
	isExact := func(name string) bool { return r.Claims[name] != "" && !strings.Contains(r.Claims[name], "*") }
	oneAccount := isExact("sub") || (isExact("email") && strings.HasSuffix(r.Claims["email"], "@gmail.com"))
	return s.Issuer == googleIssuer && !s.CI && r.Claims["hd"] == "" && !oneAccount
}

// requireHostedDomain adds the condition hd=* to the rules that admit personal Google accounts, and returns their names.
// Google sets that claim only for an account that an organization manages, so a condition on the address then decides
// which organization is meant. That also holds for one with several domains.
func (p *Provider) requireHostedDomain() (changed []string) {
	for _, name := range p.RuleNames() {
		if r := p.Rules[name]; r.admitsPersonalAccounts(p.Settings) {
			claims := map[string]string{}
			maps.Copy(claims, r.Claims)
			claims["hd"] = "*"
			r.Claims = claims
			p.Rules[name] = r
			changed = append(changed, name)
		}
	}
	return changed
}

// restrictGoogleRules converts the rules without hd that a leader of 0.7.0 or before has accepted. Package migrate
// cannot do so, because a provider's record is encrypted.
func (f *Feature) restrictGoogleRules(ctx context.Context) {
	retries := backoff.Backoff{Min: time.Second, Max: time.Minute}
	for {
		var stored map[string][]byte
		f.cfg.Terms.Read(func(s *registry.State) { stored = s.Entries(Store) })
		var err error
		for name := range stored {
			err = errors.Join(err, f.restrictProvider(ctx, name))
		}
		if err == nil || ctx.Err() != nil {
			return
		}
		f.cfg.Log.Warn("failed to restrict the single sign-on rules for Google; retrying", "err", err)
		if !backoff.Sleep(ctx, retries.Next()) {
			return
		}
	}
}

// restrictProvider first revokes all tokens of the rules that it changes, because a login does not record its claims.
func (f *Feature) restrictProvider(ctx context.Context, name string) error {
	f.changing.Lock()
	defer f.changing.Unlock()
	return f.providers.Update(ctx, func(tx *feature.Tx[Provider]) error {
		p, _, err := tx.Get(name)
		if err != nil {
			return err
		}
		changed := p.requireHostedDomain()
		if len(changed) == 0 {
			return nil
		}
		for _, rule := range changed {
			if _, err := f.cfg.Users.ResetRule(ctx, name, rule, p.Rules[rule].Grant); err != nil {
				return err
			}
		}

		tx.Put(name, p)
		if err := tx.Commit(ctx); err != nil {
			return err
		}
		f.cfg.Log.Warn("added the condition hd=* to rules that admitted personal Google accounts, and revoked their tokens",
			"provider", name, "rules", changed)
		return nil
	})
}
