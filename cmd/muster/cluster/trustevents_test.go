package cluster

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"muster/node/apitypes"
	"muster/node/client"
)

func texts(t *testing.T, events []clusterEvent) (out []string) {
	t.Helper()
	for _, e := range events {
		if out = append(out, e.Type+" "+e.text); e.Type == "" {
			t.Errorf("event %q has no type", e.text)
		}
	}
	return out
}

func TestTokenEventsReportLifecycle(t *testing.T) {
	uses := func(n uint32) *uint32 { return &n }
	member := func(name, token string) apitypes.MemberInfo {
		return apitypes.MemberInfo{Peer: name, Name: name, Token: token}
	}
	before := admissions{
		[]apitypes.TokenView{{ID: "once", Uses: uses(1)}, {ID: "thrice", Uses: uses(3)}, {ID: "open"}, {ID: "short", Expires: time.Now()}},
		[]apitypes.MemberInfo{member("one", "open"), member("two", "thrice")},
	}
	without := func(id string) []apitypes.TokenView {
		return slices.DeleteFunc(slices.Clone(before.tokens), func(v apitypes.TokenView) bool { return v.ID == id })
	}
	with := func(more ...apitypes.MemberInfo) []apitypes.MemberInfo { return slices.Concat(before.members, more) }
	for _, c := range []struct {
		name string
		now  admissions
		want []string
	}{
		{"nothing", before, nil},
		{"token created", admissions{append(without(""), apitypes.TokenView{ID: "new", Role: "worker", Uses: uses(1)}), before.members},
			[]string{"TOKEN_ADDED token new was created for nodes that may run tasks but not vote; usable once, with no expiry"}},
		{"single-use token used", admissions{without("once"), with(member("three", "once"))}, []string{"TOKEN_USED three joined with token once, which is used up"}},
		{"multi-use token used", admissions{append(without("thrice"), apitypes.TokenView{ID: "thrice", Uses: uses(1)}), with(member("three", "thrice"), member("four", "thrice"))},
			[]string{"TOKEN_USED three, four joined with token thrice, usable once, with no expiry"}},
		{"used, then revoked", admissions{without("thrice"), with(member("three", "thrice"))}, []string{"TOKEN_REVOKED token thrice was revoked"}},
		{"unlimited token revoked", admissions{without("open"), with(member("three", "open"))}, []string{"TOKEN_REVOKED token open was revoked"}},
		{"created and used up between polls", admissions{before.tokens, with(member("three", "brief"))},
			[]string{"TOKEN_USED three joined with token brief, which was just created and is used up"}},
		{"created and used between polls", admissions{append(without(""), apitypes.TokenView{ID: "new", Role: "worker", Uses: uses(1)}), with(member("three", "new"))},
			[]string{"TOKEN_ADDED token new was created for nodes that may run tasks but not vote; usable once, with no expiry", "TOKEN_USED three joined with token new, usable once, with no expiry"}},
		{"too old", admissions{without("short"), before.members}, []string{"TOKEN_EXPIRED token short expired"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := texts(t, tokenEvents(before, c.now)); !slices.Equal(got, c.want) {
				t.Errorf("got %q", got)
			}
		})
	}
}

// One node joins between the read of the members and the read of the tokens. A second node joins with a token that is
// created and used up between two reads.
func TestReadAdmissionsReturnsConsistentSnapshot(t *testing.T) {
	one := uint32(1)
	tokens, members := []apitypes.TokenView{{ID: "once", Uses: &one}}, []apitypes.MemberInfo{}
	then := func() {} // runs after the members are read
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var answer any = tokens
		if r.URL.Path == membersPath {
			answer = members
			then()
		}
		if err := json.NewEncoder(w).Encode(answer); err != nil {
			t.Error(err)
		}
	}))
	defer s.Close()
	nodes, err := client.New(client.Config{Address: s.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Close()
	read := readAdmissions(nodes)
	last, err := read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		then func()
		want []string
	}{
		{func() {}, nil},
		{func() {
			tokens, members = []apitypes.TokenView{}, []apitypes.MemberInfo{{Peer: "1", Name: "one", Token: "once"}}
		},
			[]string{"TOKEN_USED one joined with token once, which is used up"}},
		{func() { members = append(members[:1:1], apitypes.MemberInfo{Peer: "2", Name: "two", Token: "brief"}) }, nil},
		{func() {}, []string{"TOKEN_USED two joined with token brief, which was just created and is used up"}},
	} {
		then = c.then
		now, err := read(t.Context())
		if got := texts(t, tokenEvents(last, now)); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%v, %q, want %q", err, got, c.want)
		}
		last = now
	}
}

func TestAuthorityEventsReportEachRotationStep(t *testing.T) {
	ends := time.Date(2030, 1, 2, 3, 4, 5, 0, time.Local)
	step := func(name string, ends time.Time) apitypes.CAView {
		return apitypes.CAView{Fingerprint: "aa", Rotation: &apitypes.RotationView{Number: 1, Fingerprint: "bb", Step: name, Ends: ends}}
	}
	views := []apitypes.CAView{
		{Fingerprint: "aa"}, step(apitypes.StepIntroduced, time.Time{}), step(apitypes.StepIssuing, ends), step(apitypes.StepIssuing, ends),
		step(apitypes.StepIssuing, ends.Add(-time.Hour)), {Number: 1, Fingerprint: "bb"},
	}
	var got []string
	for i := range views[1:] {
		got = append(got, texts(t, authorityEvents(views[i], views[i+1]))...)
	}
	want := []string{
		"AUTHORITY_CHANGED CA 1 (bb) is next: it is being distributed to members",
		"AUTHORITY_CHANGED CA 1 (bb) is next: it signs new certificates, and certificates of CA 0 are valid until 2030-01-02 03:04:05",
		"AUTHORITY_CHANGED CA 1 (bb) is next: it signs new certificates, and certificates of CA 0 are valid until 2030-01-02 02:04:05",
		"AUTHORITY_CHANGED CA 1 (bb) is now the only CA: certificates signed by earlier CAs are no longer valid",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

// An authorization error ends the watch, so it is reported only once.
func TestWatchStopsWhenForbidden(t *testing.T) {
	refused := &client.StatusError{Code: http.StatusForbidden}
	err := watch(t.Context(), func(context.Context) (int, error) { return 0, refused }, nil, nil)
	if err != error(refused) {
		t.Errorf("%v", err)
	}
}
