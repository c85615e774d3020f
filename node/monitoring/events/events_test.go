package events

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/node/fleet/nodehistory"
	"muster/node/users/audit"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/registry"
)

const (
	firstPeer  = "12D3KooWFirstFirstFirstFirst"
	secondPeer = "12D3KooWSecondSecondSecond"
)

// rig is a cluster whose leaders share a replicated state. It must be used in a synctest bubble.
type rig struct {
	*Feature
	t      *testing.T
	log    *featuretest.Log
	end    func()
	writes atomic.Int64
	serial int
}

func runRig(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, log: featuretest.NewLog(), end: func() {}}
		r.log.State.PutMember(&registry.AdmitMember{PeerId: new(firstPeer), Name: new("one")})
		r.log.State.PutMember(&registry.AdmitMember{PeerId: new(secondPeer), Name: new("two")})
		r.log.Before = func(*registry.Op) error {
			r.writes.Add(1)
			return nil
		}
		r.elect(firstPeer)
		defer func() { r.end() }()
		test(r)
	})
}

// elect replaces the leader with one that has nothing in memory.
func (r *rig) elect(peer string) {
	r.end()
	terms := featuretest.Terms(r.log)
	rules := new(acl.Rules).WithUsers(acl.Grants{
		"ann": {Role: acl.Admin}, "val": {Role: acl.Viewer},
		"sam": {Role: acl.Deployer, Group: "/shop"}, "bea": {Role: acl.Deployer, Group: "/bank"},
	})
	r.Feature = New(Config{
		Self: peer, Terms: terms, Store: audit.NewLog(terms), ACLs: rules, Log: slog.New(slog.DiscardHandler),
		FlushRequests: func(context.Context) error { return nil },
		SeesCluster:   func(req *http.Request) bool { return feature.Principal(req) != "restricted" },
		Voters:        func() []string { return nil },
		VotersChanged: func() <-chan struct{} { return nil },
	})
	r.serial++
	_, r.end = terms.Begin(r.t.Context(), uint64(r.serial), r.Feature)
	r.pass(2 * time.Second)
}

func (r *rig) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) request(user, action, target string, status int) {
	r.t.Helper()
	r.serial++
	record := audit.Record{
		ID: fmt.Sprint(r.serial), Time: time.Now(), User: user, Action: action, Target: target, Status: status,
	}
	record.Names = r.NamesIn(record)
	r.must(r.cfg.Store.Append(r.t.Context(), []audit.Record{record}))
	r.pass(time.Second)
}

// store writes a record as it is.
func (r *rig) store(store, key, value string) {
	r.must(feature.NewTable[[]byte](r.cfg.Terms, store).Update(r.t.Context(), func(tx *feature.Tx[[]byte]) error {
		tx.Put(key, []byte(value))
		return nil
	}))
}

func (r *rig) get(user, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	feature.NewMux(r.Routes()...).ServeHTTP(w, feature.WithPrincipal(httptest.NewRequest("GET", path, nil), user))
	return w
}

func (r *rig) page(user, query string) (page Page) {
	w := r.get(user, Path+"?"+query)
	if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil {
		r.t.Errorf("%s: %d %s", query, w.Code, w.Body)
	}
	return page
}

func format(e Event) string {
	return strings.Join(strings.Fields(fmt.Sprintf("%s %s %s: %s", e.User, e.Kind, e.Subject, e.Message)), " ")
}

func (r *rig) expect(user, query string, want ...string) {
	r.t.Helper()
	var got []string
	for _, e := range r.page(user, query).Events {
		got = append(got, format(e))
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("%s asks for %q: got\n%s\nwant\n%s", user, query, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestEventsOutliveTheirLeaderAndTheirNode(t *testing.T) {
	runRig(t, func(r *rig) {
		removal := &registry.Op_RemoveMember{RemoveMember: &registry.RemoveMember{PeerId: new(firstPeer)}}
		r.request("ann", "PATCH /muster/v1/members/"+firstPeer, "one label=rack=r1", 200)
		r.elect(secondPeer)
		r.must(r.cfg.Terms.Current().Commit(t.Context(), &registry.Op{Op: removal}))
		r.pass(time.Second)
		r.request("ann", "DELETE /muster/v1/members/"+firstPeer+"?force=true", "", 200)
		before := r.page("val", "")

		r.elect(secondPeer)
		r.expect("val", "", "node one: became the leader", "ann node one: set label rack=r1",
			"node two: became the leader", "node one: left the cluster", "ann node one: removed",
			"node two: became the leader")
		if after := r.page("val", ""); !slices.Equal(after.Events[:len(before.Events)], before.Events) {
			t.Errorf("the events changed from %v to %v", before.Events, after.Events)
		}
	})
}

func TestRecordsOfEarlierReleasesAreEvents(t *testing.T) {
	runRig(t, func(r *rig) {
		r.store(audit.Store, "000000000000000100/A", `{"id":"A","time":"1999-01-01T00:00:00Z","user":"ann",`+
			`"action":"POST /muster/v1/members/`+secondPeer+`/promote","target":"two","status":200}`)
		r.store(nodehistory.Store, secondPeer,
			`{"events":[{"kind":"offline","time":"1999-01-02T00:00:00Z","until":"1999-01-02T00:01:00Z"}]}`)
		r.store(audit.Store, "damaged", "{")
		r.expect("val", "subject=two", "ann node two: promoted", "node two: went offline",
			"node two: came back online after 1m0s")
		if got := r.page("ann", "search=damaged"); got.Matched != 1 {
			t.Errorf("got %v, want the damaged record", got)
		}
	})
}

func TestTeamSeesOnlyItsOwnEvents(t *testing.T) {
	runRig(t, func(r *rig) {
		r.request("ann", "PUT /v2/apps?force=true", "/bank/db shop/web /shopping/cart", 200)
		r.request("sam", "POST /v1/jobs/shop.report/runs", "bank.report", 201)
		before := r.get("sam", Path).Body.String() + r.get("sam", listPath).Body.String()

		r.request("bea", "DELETE /v2/apps/shop/web", "", 403)
		r.request("bea", "PUT /muster/v1/secrets/bank/key", "", 200)
		r.request("ann", "POST /muster/v1/users", "eve role=deployer group=/shop", 200)
		r.request("ann", "PUT /v2/groups", "/", 200)
		r.request("ann", "POST /muster/v1/unknown/shop/web", "/shop/web", 200)
		r.Record(Report{Kind: Service, Subject: "/shop", Message: "is not inside the group"})
		r.Record(Report{Kind: Framework, Subject: "/shop/spark", Group: "/bank", Message: "registered"})
		r.pass(time.Minute)
		r.expect("sam", "", "ann service /shop/web: changed the definition", "sam job shop.report: started a run")
		if after := r.get("sam", Path).Body.String() + r.get("sam", listPath).Body.String(); after != before {
			t.Errorf("other teams changed the responses from %s to %s", before, after)
		}

		r.expect("bea", "search=spark", "framework /shop/spark: registered")
		r.expect("val", "user=bea", "bea secret bank/key: set")
		r.expect("val", "search=eve")
		r.expect("ann", "search=eve", "ann user eve: added")
		r.expect("ann", "search=denied", "bea service /shop/web: denied: DELETE /v2/apps/shop/web")
		if w := r.get("restricted", Path); w.Code != http.StatusForbidden {
			t.Errorf("a caller that ACLs restrict got %d %s", w.Code, w.Body)
		}
	})
}

func TestServerSelectsEvents(t *testing.T) {
	runRig(t, func(r *rig) {
		r.request("sam", "PUT /muster/v1/projects/shop/prod", "", 200)
		middle := url.QueryEscape(time.Now().Add(-time.Millisecond).Format(time.RFC3339Nano))
		r.request("ann", "POST /v2/apps/shop/prod/web/restart", "", 200)
		r.request("ann", "DELETE /v2/apps/shop/production", "", 200)
		const deployed, restarted = "sam project shop/prod: deployed", "ann service /shop/prod/web: restarted"
		const deleted = "ann service /shop/production: deleted"

		r.expect("sam", "subject=/shop/prod/web", deployed, restarted)
		r.expect("sam", "subject=shop/prod", deployed, restarted)
		r.expect("sam", "user=ann", restarted, deleted)
		r.expect("sam", "search=WEB+ann", restarted)
		r.expect("sam", "since="+middle, restarted, deleted)
		r.expect("sam", "until="+middle, deployed)
		r.expect("sam", "limit=1", deleted)
		longSearch := "search=" + strings.Repeat("e+", maxValue)
		for _, query := range []string{"limit=-1", "since=yesterday", "after=x", "service=web", longSearch} {
			if w := r.get("sam", Path+"?"+query); w.Code != http.StatusBadRequest {
				t.Errorf("%s: got %d %s", query, w.Code, w.Body)
			}
		}
	})
}

func TestFollowerWaitsForItsOwnEventsAndMissesNone(t *testing.T) {
	runRig(t, func(r *rig) {
		pages := make(chan Page, 1)
		follow := func(user, cursor string) {
			go func() { pages <- r.page(user, "after="+cursor) }()
			synctest.Wait()
		}
		follow("sam", r.page("sam", "").Cursor)
		r.request("bea", "DELETE /v2/apps/bank/db", "", 200)
		if len(pages) > 0 {
			t.Fatalf("another team's event woke the follower: %v", <-pages)
		}
		r.request("sam", "DELETE /v2/apps/shop/web", "", 200)
		first := <-pages
		follow("sam", first.Cursor)
		if idle := <-pages; len(first.Events) != 1 || len(idle.Events) != 0 || idle.Cursor != first.Cursor {
			t.Errorf("got %v and %v, want one event and then none", first, idle)
		}

		// An outage is stored after events that have happened later.
		cursor := r.page("val", "").Cursor
		r.store(nodehistory.Store, secondPeer, `{"events":[{"kind":"offline","time":"1999-01-02T00:00:00Z","serial":7}]}`)
		r.elect(secondPeer)
		r.expect("val", "after="+cursor, "node two: went offline", "node two: became the leader")
	})
}

func TestCrashLoopIsSummarized(t *testing.T) {
	runRig(t, func(r *rig) {
		const crashes = 24 * 60 * 6
		for range crashes {
			r.Record(Report{Kind: Service, Subject: "/shop/web", Message: "failed", Failed: true})
			time.Sleep(10 * time.Second)
		}
		r.pass(maxPeriod)
		page, total := r.page("sam", ""), 0
		for _, e := range page.Events {
			var similar int
			_, _ = fmt.Sscanf(e.Message, "failed (and %d similar", &similar) // 0 if it is not a summary
			total += 1 + similar
		}
		if writes := r.writes.Load(); total != crashes || page.Matched > 40 || writes > 40 {
			t.Errorf("%d writes and %d events describe %d of %d crashes", writes, page.Matched, total, crashes)
		}
	})
}

func TestBusyTeamsDisplaceNeitherRequestsNorOtherTeams(t *testing.T) {
	runRig(t, func(r *rig) {
		r.request(acl.BuiltInPrincipal, "DELETE /v2/apps/shop/old", "", 200)
		r.Record(Report{Kind: Service, Subject: "/shop/web", Message: "before"})
		for i := range 4 * audit.MaxEvents {
			r.Record(Report{Kind: Service, Subject: fmt.Sprintf("/team%d/s%d", i%8, i), Message: "flood"})
		}
		r.Record(Report{Kind: Service, Subject: "/shop/web", Message: "after"})
		before := r.writes.Load()
		r.pass(10 * time.Second)
		if writes := r.writes.Load() - before; writes > 11 {
			t.Errorf("got %d writes in 10 seconds", writes)
		}

		r.pass(2 * time.Minute)
		own, all := r.page("sam", ""), r.page("val", "")
		requests, err := r.cfg.Store.List(audit.Query{})
		if own.Matched != 3 || all.Matched != audit.MaxEvents+1 || len(requests) != 1 || err != nil {
			t.Errorf("the team has %v of %d events, and the audit log has %v (%v)", own, all.Matched, requests, err)
		}
	})
}

func TestFrameworksOfGroupsAreRecorded(t *testing.T) {
	runRig(t, func(r *rig) {
		label := &mesos.Label{Key: new(acl.GroupLabel), Value: new("/shop")}
		admitted := &registry.AdmitFramework{Framework: &mesos.FrameworkInfo{
			Name: new("spark"), Labels: &mesos.Labels{Labels: []*mesos.Label{label}},
		}}
		r.observeCommit(&registry.Op{Op: &registry.Op_AdmitGroupFramework{AdmitGroupFramework: admitted}})
		r.pass(2 * time.Second)
		r.expect("sam", "", "framework spark: registered")
	})
}

func TestTeamSeesItsImages(t *testing.T) {
	runRig(t, func(r *rig) {
		for _, name := range []string{"shop/web:1", "bank/db:1", "library/shop:1"} {
			r.request("ann", "POST /muster/v1/images/push?name=index.docker.io/"+name, "", 200)
		}
		r.expect("sam", "", "ann image shop/web:1: pushed")
		r.expect("val", "subject=shop:1", "ann image shop:1: pushed")
	})
}

func TestSubjectMayOmitTheUsersGroup(t *testing.T) {
	runRig(t, func(r *rig) {
		r.request("ann", "PUT /v2/apps", "/shop/web /shop/db /web", 200)
		r.request("ann", "POST /v1/jobs/shop.report/runs", "", 201)
		r.expect("sam", "subject=web", "ann service /shop/web: changed the definition")
		r.expect("sam", "subject=report", "ann job shop.report: started a run")
		r.expect("sam", "subject=/web")
		r.expect("val", "subject=web", "ann service /web: changed the definition")
	})
}

func TestRegistrationOfAFrameworkNamesItsUser(t *testing.T) {
	runRig(t, func(r *rig) {
		for _, principal := range []string{"sam", "claimed"} {
			info := &mesos.FrameworkInfo{Name: new("of-" + principal), Principal: new(principal)}
			admit := &registry.Op_AdmitFramework{AdmitFramework: &registry.AdmitFramework{Framework: info}}
			r.observeCommit(&registry.Op{Op: admit})
			r.pass(time.Second)
		}
		r.expect("val", "search=registered", "sam framework of-sam: registered", "framework of-claimed: registered")
	})
}

func TestRequestsAreDescribed(t *testing.T) {
	names := url.Values{"agent-of-the-first-node": {"one"}}
	for request, want := range map[string]string{
		"DRAIN_AGENT|via=two agent-of-the-first-node":                 "node one: started a drain",
		"PATCH /muster/v1/members|remove-label=a member=x member=y":   "node x: removed label a|node y: removed label a",
		"POST /v2/apps|/shop/a role=web /shop/tru...":                 "service /shop/a: changed the definition",
		"PUT /v2/apps/shop/web/|/bank/db":                             "service /shop/web: changed the definition",
		"DELETE /v2/apps/shop/web/tasks/x?scale=true|":                "service /shop/web: stopped instances",
		"POST /v2/tasks/delete|shop_a.instance-1 shop_a.instance-2 x": "service /shop/a: stopped instances",
		"DELETE /v2/deployments/a-1|":                                 "cluster : cancelled deployment a-1",
		"POST /v1/jobs/shop.a/runs/2027x/actions/retry|":              "job shop.a: retried run 2027x",
		"PUT /v0/scheduled-jobs/shop.a|shop.a":                        "job shop.a: changed the definition",
		"POST /muster/v1/projects/shop/blog:down|/shop/blog/web":      "project shop/blog: ran compose down",
		"POST /muster/v1/images/push?name=shop/web:1|":                "image shop/web:1: pushed",
		"PUT /muster/v1/secrets/shop/key|" + audit.Unchanged:          "",
		"POST /new/agent-of-the-first-node|x":                         "cluster : POST /new/one x",
	} {
		action, target, _ := strings.Cut(request, "|")
		var got []string
		for _, e := range describeRequest(audit.Record{Action: action, Target: target, Status: 200}, names) {
			got = append(got, format(e.Event))
		}
		if strings.Join(got, "|") != want {
			t.Errorf("%s: got %q, want %q", request, got, want)
		}
	}
}

func FuzzUnverifiedRequestIsOnlyForAdmins(f *testing.F) {
	f.Add("PUT /v2/apps/shop/web?name=a", "/shop/a label=b", acl.BuiltInPrincipal, 500)
	f.Add("PUT /v2/apps/shop/web", "", "sam", 200)
	f.Fuzz(func(t *testing.T, action, target, user string, status int) {
		r := audit.Record{Action: action, Target: target, User: user, Status: status, Unverified: true}
		for _, e := range describeRequest(r, nil) {
			if e.audience != admins {
				t.Errorf("others may see %+v", e)
			}
		}
	})
}

func FuzzParseQuery(f *testing.F) {
	f.Add("after=00ff-7&since=2026-01-31T08:00:00Z&limit=3&search=a+b")
	f.Fuzz(func(t *testing.T, text string) {
		values, _ := url.ParseQuery(text) // the valid part
		if q, err := parseQuery(values); err == nil && q.after != nil {
			if again, err := parseCursor(q.after.String()); err != nil || again != *q.after {
				t.Errorf("the cursor %v became %v, %v", q.after, again, err)
			}
		}
	})
}
