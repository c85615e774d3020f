package expiry

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"muster/node/problems"
	"muster/node/users"
	"muster/node/users/audit"
	"muster/offers/acl"
	"muster/offers/registry"
)

func day(n int) time.Time { return time.Date(2030, 1, 1+n, 0, 0, 0, 0, time.UTC) }

// history describes the tokens of one holder, in days. The first token is created on day 0.
type history struct {
	untraced       bool // it is for a viewer, or for temporary nodes
	lifetime, used int  // used is 0 if it was never used
	successor      int  // when a token for 90 days was created, or 0
	now            int
	warns          bool
}

var histories = map[string]history{
	"more than two weeks left":   {lifetime: 90, used: 70, now: 75},
	"less than two weeks left":   {lifetime: 90, used: 70, now: 77, warns: true},
	"just expired":               {lifetime: 90, used: 70, now: 91, warns: true},
	"expired long ago":           {lifetime: 90, used: 70, now: 105},
	"never used":                 {lifetime: 90, now: 80},
	"used long ago":              {lifetime: 90, used: 10, now: 80},
	"short-lived":                {lifetime: 7, used: 1, now: 2},
	"replaced":                   {lifetime: 90, used: 70, successor: 78, now: 80},
	"used after its successor":   {lifetime: 90, used: 79, successor: 78, now: 80, warns: true},
	"untraced":                   {untraced: true, lifetime: 90, now: 80, warns: true},
	"untraced and replaced":      {untraced: true, lifetime: 90, successor: 78, now: 80},
	"successor expires soon too": {untraced: true, lifetime: 100, successor: 20, now: 90, warns: true},
}

func apply(t *testing.T, s *registry.State, op *registry.Op) {
	t.Helper()
	if err := s.Apply(op); err != nil {
		t.Fatal(err)
	}
}

func store(t *testing.T, s *registry.State, store, key string, record any) {
	t.Helper()
	value, err := json.Marshal(record)
	if err != nil {
		t.Fatal(err)
	}
	apply(t, s, registry.UpdateEntriesOp(&registry.Entry{Store: &store, Key: &key, Value: value}))
}

func addAPITokens(t *testing.T, s *registry.State, h history) {
	u := users.User{Name: "ci", Role: acl.Deployer}
	if u.Tokens = []users.Token{{ID: "first", Created: day(0), Expires: day(h.lifetime)}}; h.untraced {
		u.Role = acl.Viewer
	}
	if h.successor > 0 {
		u.Tokens = append(u.Tokens, users.Token{ID: "second", Created: day(h.successor), Expires: day(h.successor + 90)})
	}
	store(t, s, acl.UsersStore, u.Name, u)
	if h.used > 0 {
		store(t, s, audit.Store, "a", audit.Record{Time: day(h.used), Token: "first", Status: http.StatusOK})
	}
	store(t, s, audit.Store, "b", audit.Record{Time: day(h.now), Token: "another", Status: http.StatusOK})
}

func addJoinTokens(t *testing.T, s *registry.State, h history) {
	add := func(created, lifetime int) *string {
		hash := fmt.Appendf(nil, "%04d", created)
		token := &registry.Token{
			Id: new(registry.TokenID(hash)), SecretHash: hash, Role: new(registry.RoleWorker),
			Created: new(day(created).UnixNano()), Expires: new(day(created + lifetime).UnixNano()),
		}
		if h.untraced {
			token.Assignment = &registry.Assignment{RemoveAfter: new(60.0)}
		}
		apply(t, s, &registry.Op{Op: &registry.Op_AddAssignedToken{AddAssignedToken: &registry.AddToken{Token: token}}})
		return token.Id
	}
	if first := add(0, h.lifetime); h.used > 0 {
		member := &registry.AdmitMember{PeerId: new("shop"), TokenId: first, Joined: new(day(h.used).UnixNano())}
		apply(t, s, &registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: member}})
	}
	if h.successor > 0 {
		add(h.successor, 90)
	}
}

func TestOnlyTokensInUseAreReportedAroundTheirExpiry(t *testing.T) {
	for kind, add := range map[string]func(*testing.T, *registry.State, history){"API": addAPITokens, "join": addJoinTokens} {
		for name, h := range histories {
			s := registry.NewState()
			add(t, s, h)
			found, err := Find(func(f func(*registry.State)) { f(s) }, day(h.now))
			if warns := len(found) == 1 && found[0].Expires.Equal(day(h.lifetime)); err != nil || warns != h.warns {
				t.Errorf("%s token, %s: got %v, %v", kind, name, found, err)
			}
		}
	}
}

func TestSuccessorOfJoinTokenHasTheSameOptions(t *testing.T) {
	s := registry.NewState()
	for n, site := range []string{"north", "south"} { // the later one is no successor
		hash := fmt.Appendf(nil, "%04d", n)
		token := &registry.Token{
			Id: new(registry.TokenID(hash)), SecretHash: hash, Role: new(registry.RoleWorker),
			Created: new(day(20 * n).UnixNano()), Expires: new(day(20*n + 30).UnixNano()),
			Assignment: &registry.Assignment{
				Pool: new("spot"), Labels: map[string]string{"site": site}, RemoveAfter: new(60.0),
			},
		}
		apply(t, s, &registry.Op{Op: &registry.Op_AddAssignedToken{AddAssignedToken: &registry.AddToken{Token: token}}})
	}
	tokens, err := Find(func(f func(*registry.State)) { f(s) }, day(25))
	if err != nil {
		t.Fatal(err)
	}
	const want = "`muster token create --role worker --uses 0 --pool spot --label site=north " +
		"--temporary --remove-after 1m0s --ttl 30d`"
	found := problems.Find(&problems.Snapshot{Time: day(25), Tokens: tokens})
	if len(found) != 1 || !strings.Contains(found[0].Remedy, want) {
		t.Errorf("got %+v, want one problem with the remedy %s", found, want)
	}
}
