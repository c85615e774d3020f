package expiry

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/problems"
	"muster/node/users"
	"muster/node/users/audit"
	"muster/offers/acl"
	"muster/offers/registry"
)

// usePeriod is how long before its expiry a token must have been used. It covers a monthly use before the warning.
const usePeriod = 60 * 24 * time.Hour

// token is a token of either kind.
type token struct {
	problems.Token
	purpose string // a successor has the same one
	created time.Time
	// lastUse returns the zero time if no use is known. It is called only for the tokens that are about to expire.
	lastUse       func() time.Time
	leavesNoTrace bool
}

// Find returns the tokens to warn about. read gives access to the replicated state.
func Find(read func(func(*registry.State)), now time.Time) (found []problems.Token, _ error) {
	all, err := listAPITokens(read)
	if err != nil {
		return nil, err
	}
	all = append(all, listJoinTokens(read)...)
	for _, t := range all {
		if t.isDue(now) && t.isInUse(all) {
			t.Days = int(t.Expires.Sub(t.created).Round(time.Hour) / (24 * time.Hour))
			found = append(found, t.Token)
		}
	}
	return found, nil
}

// isDue is false for a token that was meant to be short-lived, because it would be reported from its first day.
func (t token) isDue(now time.Time) bool {
	const margin = problems.ExpiryMargin
	return !t.Expires.IsZero() && t.Expires.Sub(t.created) > margin && t.Expires.Sub(now).Abs() < margin
}

// isInUse reports whether the token was used recently, and has not been replaced since then.
func (t token) isInUse(all []token) bool {
	used := t.lastUse()
	if t.Expires.Sub(used) > usePeriod {
		if used = t.created; !t.leavesNoTrace {
			return false
		}
	}
	return !slices.ContainsFunc(all, func(next token) bool {
		outlasts := next.Expires.IsZero() || next.Expires.Sub(t.Expires) >= problems.ExpiryMargin
		return next.User == t.User && next.purpose == t.purpose && next.created.After(used) && outlasts
	})
}

func listAPITokens(read func(func(*registry.State))) (all []token, _ error) {
	var entries map[string][]byte
	read(func(s *registry.State) { entries = s.Entries(acl.UsersStore) })
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		if users.IsExternal(name) { // its tokens last a day at most
			continue
		}
		var u users.User
		if err := json.Unmarshal(entries[name], &u); err != nil {
			return nil, fmt.Errorf("decode user %q: %w", name, err)
		}
		for _, t := range u.Tokens {
			if t.ReplacedBy != "" {
				continue
			}
			all = append(all, token{
				ID: t.ID, User: name, Expires: t.Expires,
				purpose: t.Description, created: t.Created, leavesNoTrace: u.Role == acl.Viewer,
				lastUse: func() time.Time {
					var records map[string][]byte
					read(func(s *registry.State) { records = s.Entries(audit.Store) })
					return audit.LastUse(records, t.ID)
				},
			})
		}
	}
	return all, nil
}

func listJoinTokens(read func(func(*registry.State))) (all []token) {
	var stored []*registry.Token
	read(func(s *registry.State) { stored = s.Tokens() })
	for _, t := range stored {
		a := t.GetAssignment()
		isTemporary := a.GetRemoveAfter() > 0
		one := token{
			Token: problems.Token{ID: t.GetId(), Join: problems.JoinOptions{
				Role: t.GetRole(), Pool: a.GetPool(), Labels: a.GetLabels(), Uses: t.GetUses(),
				RemoveAfter: time.Duration(a.GetRemoveAfter() * float64(time.Second)),
			}},
			purpose: fmt.Sprintf("%s %q %q %t", t.GetRole(), a.GetPool(), a.GetLabels(), isTemporary),
			created: time.Unix(0, t.GetCreated()), leavesNoTrace: isTemporary,
			lastUse: func() (last time.Time) {
				read(func(s *registry.State) { last = lastJoin(s.Members(), t.GetId()) })
				return last
			},
		}
		if t.Expires != nil {
			one.Expires = time.Unix(0, t.GetExpires())
		}
		all = append(all, one)
	}
	return all
}

func lastJoin(members []*registry.AdmitMember, token string) (last time.Time) {
	for _, m := range members {
		if joined := time.Unix(0, m.GetJoined()); m.GetTokenId() == token && joined.After(last) {
			last = joined
		}
	}
	return last
}
