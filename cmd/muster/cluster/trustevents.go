package cluster

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"muster/node/apitypes"
	"muster/node/client"
)

// admissions is a snapshot of the valid join tokens, and of which token each member used to join.
type admissions struct {
	tokens  []apitypes.TokenView
	members []apitypes.MemberInfo
}

// readAdmissions returns a function that reads a consistent snapshot of the join tokens and the members. The function
// reads the tokens before and after the members, and retries if the two token lists differ. Otherwise a token that was
// just used up could be mistaken for a revoked token.
//
// The members are read even if the tokens have not changed, because a token may have been created and used up since the
// last snapshot.
func readAdmissions(nodes *client.Client) func(context.Context) (admissions, error) {
	tokens, members := readJSON[[]apitypes.TokenView](nodes, tokensPath), readJSON[[]apitypes.MemberInfo](nodes, membersPath)
	var last admissions
	return func(ctx context.Context) (admissions, error) {
		for {
			all, err := members(ctx)
			if err != nil {
				return last, err
			}
			now, err := tokens(ctx)
			if err != nil {
				return last, err
			}
			same := reflect.DeepEqual(now, last.tokens)
			if last = (admissions{now, all}); same {
				return last, nil
			}
		}
	}
}

// joined returns the names of the members that have joined with the token since an earlier snapshot.
func (a admissions) joined(token string, since admissions) (names []string) {
	for _, m := range a.members {
		if m.Token == token && !slices.ContainsFunc(since.members, func(o apitypes.MemberInfo) bool { return o.Peer == m.Peer && o.Token == token }) {
			names = append(names, m.Name)
		}
	}
	return names
}

// tokenEvents returns the token events between two snapshots. The use of a token is reported only if the token has a
// use limit. For other tokens, `muster node list` shows which nodes have joined.
func tokenEvents(before, now admissions) (out []clusterEvent) {
	add := func(kind string, t apitypes.TokenView, joined []string, format string, args ...any) {
		out = append(out, clusterEvent{Type: kind, Token: &t, Joined: joined, text: fmt.Sprintf(format, args...)})
	}
	find := func(a admissions, id string) int {
		return slices.IndexFunc(a.tokens, func(t apitypes.TokenView) bool { return t.ID == id })
	}
	for _, was := range before.tokens {
		joined := now.joined(was.ID, before)
		names := cmp.Or(strings.Join(joined, ", "), "a node that has left") + " joined with token " + was.ID
		i := find(now, was.ID)
		switch {
		case i >= 0 && was.Uses != nil && !reflect.DeepEqual(now.tokens[i].Uses, was.Uses):
			add("TOKEN_USED", now.tokens[i], joined, "%s, usable %s", names, tokenBounds(now.tokens[i]))
		case i >= 0:
		case was.Uses != nil && len(joined) >= int(*was.Uses):
			was.Uses = new(uint32)
			add("TOKEN_USED", was, joined, "%s, which is used up", names)
		case !was.Expires.IsZero() && time.Until(was.Expires) < 10*time.Second: // allow for clock skew
			add("TOKEN_EXPIRED", was, nil, "token %s expired", was.ID)
		default:
			add("TOKEN_REVOKED", was, nil, "token %s was revoked", was.ID)
		}
	}
	for _, t := range now.tokens {
		if find(before, t.ID) >= 0 {
			continue
		}
		add("TOKEN_ADDED", t, nil, "token %s was created for nodes that may %s; usable %s", t.ID, roleWords[t.Role], tokenBounds(t))
		if joined := now.joined(t.ID, before); t.Uses != nil && len(joined) > 0 {
			add("TOKEN_USED", t, joined, "%s joined with token %s, usable %s", strings.Join(joined, ", "), t.ID, tokenBounds(t))
		}
	}
	reported := map[string]bool{"": true} // the node that created the cluster has no token
	for _, m := range now.members {
		joined := now.joined(m.Token, before)
		if reported[m.Token] || len(joined) == 0 || find(before, m.Token) >= 0 || find(now, m.Token) >= 0 {
			continue
		}
		reported[m.Token] = true
		add("TOKEN_USED", apitypes.TokenView{ID: m.Token, Uses: new(uint32)}, joined, "%s joined with token %s, which was just created and is used up", strings.Join(joined, ", "), m.Token)
	}
	return out
}

// authorityEvents returns the events for the differences between two views of the CA.
func authorityEvents(before, now apitypes.CAView) (out []clusterEvent) {
	add := func(text string) {
		out = append(out, clusterEvent{Type: "AUTHORITY_CHANGED", Authority: &now, text: "CA " + text})
	}
	if now.Number != before.Number {
		add(fmt.Sprintf("%d (%s) is now the only CA: certificates signed by earlier CAs are no longer valid", now.Number, now.Fingerprint))
	}
	if text := describeRotation(now); text != "" && text != describeRotation(before) {
		add(text)
	}
	return out
}
