package sso

import (
	"crypto/rand"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"muster/node/feature"
	"muster/node/users"
	"muster/node/users/audit"
)

// verifiedLogin is a login whose ID token is valid.
type verifiedLogin struct {
	claims      claims
	userInfoErr error // if set, the claims are only those of the ID token
	group       string
	offerGroups bool
}

// isUndecided reports whether a rule tests a claim that the failed UserInfo request might have returned.
func (l verifiedLogin) isUndecided(r Rule) bool {
	return l.userInfoErr != nil && l.claims.lacksAny(slices.Collect(maps.Keys(r.Claims)))
}

func (l verifiedLogin) mayMatch(r Rule) bool { return r.matches(l.claims) || l.isUndecided(r) }

// signIn issues an API token under the provider's current rules. Whether or not that succeeds, it revokes the person's
// tokens whose rules no longer match.
func (f *Feature) signIn(r *http.Request, verified Provider, l verifiedLogin) (out Result, err error) {
	f.changing.RLock()
	defer f.changing.RUnlock()
	p, err := f.find(verified.Name)
	if err != nil {
		return out, err
	}
	if p.Issuer != verified.Issuer || p.ClientID != verified.ClientID || p.CI != verified.CI {
		return out, denied("provider %s was changed during the login: start again", p.Name)
	}
	p.requireHostedDomain() // restrictGoogleRules may not have finished
	earlier, err := f.cfg.Users.UsersOfAccount(p.Name, l.claims.value("sub"))
	if err != nil {
		return out, err
	}
	s, denial := p.mapClaims(l.claims, l.group)
	s.Keep = slices.DeleteFunc(p.RuleNames(), func(name string) bool { return !l.mayMatch(p.Rules[name]) })
	if l.userInfoErr != nil {
		// The ID token may be enough to log in, but a claim that it lacks is no reason to deny or revoke anything.
		if denial != nil {
			return out, l.userInfoErr
		}
		f.cfg.Log.Warn("single sign-on continues with only the claims of the ID token", "err", l.userInfoErr)
	}
	if groups := p.groupsFor(l.claims); l.group == "" && s.Group != "" && len(groups) > 1 {
		out.Groups = groups
	}
	if denial == nil && (!l.offerGroups || out.Groups == nil) {
		// This precedes the revocation, so that an admin who moves to another rule for admins keeps the join tokens.
		out.IssuedToken, denial = f.issue(r, s, l.claims.value("sub"))
	}
	for _, u := range earlier {
		if slices.Contains(s.Keep, u.Origin.Rule) {
			continue
		}
		if err := f.revoke(r, u); err != nil {
			return Result{}, err
		}
	}
	return out, denial
}

func (f *Feature) issue(r *http.Request, s users.SignIn, subject string) (issued users.IssuedToken, err error) {
	limited := s.Origin
	if limited.Subject != "" {
		limited.Rule = "" // a person's groups share one limit
	}
	if f.byUser.Allow(fmt.Sprint(limited)) != nil {
		return issued, feature.Errorf(http.StatusTooManyRequests, "%s has logged in too often: try again later", s.Name)
	}
	if issued, err = f.cfg.Users.SignIn(r.Context(), s); err != nil {
		return issued, err
	}
	f.scheduleExpiry()
	f.audit(r, audit.Record{
		User: issued.User, Token: issued.ID, Status: http.StatusOK,
		Target: fmt.Sprintf("rule=%s role=%s sub=%q", s.Origin.Rule, s.Role, subject),
	})
	return issued, nil
}

// revoke revokes the tokens of a user whose rule no longer matches.
func (f *Feature) revoke(r *http.Request, u users.User) error {
	if err := f.cfg.Users.RevokeLogin(r.Context(), u.Name, u.Origin); err != nil {
		return fmt.Errorf("revoke the earlier tokens of %s: %w", u.Name, err)
	}
	if u.Role != "" {
		target := fmt.Sprintf("revoked the tokens, because rule=%s no longer matches", u.Origin.Rule)
		f.audit(r, audit.Record{User: u.Name, Status: http.StatusOK, Target: target})
	}
	return nil
}

// auditDenials records denied logins at a limited rate, because each record is a write to the replicated state.
func (f *Feature) auditDenials(next feature.Handler) feature.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		err := next(w, r)
		if err != nil && feature.Status(err) == http.StatusForbidden && f.denials.Allow(r.URL.Path) == nil {
			reason := strconv.Quote(err.Error())
			f.audit(r, audit.Record{User: audit.Anonymous, Status: http.StatusForbidden, Target: reason})
		}
		return err
	}
}

// audit completes and queues the record of a login.
func (f *Feature) audit(r *http.Request, record audit.Record) {
	record.ID, record.Time, record.Node = rand.Text(), f.now().UTC(), f.cfg.Node
	record.From, record.Action = r.URL.Query().Get("from"), r.Method+" "+r.URL.Path
	if sender := feature.SenderOf(r); sender.Confined {
		record.Target = "via=" + sender.Name + " " + record.Target
	}
	f.cfg.Audit(record)
}
