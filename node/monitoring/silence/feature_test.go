package silence

import (
	"encoding/json"
	"log/slog"
	"maps"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/node/fleet/selector"
	"muster/node/limits"
	"muster/node/problems"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/registry"
)

func newFeature(t *testing.T) *Feature {
	log := featuretest.NewLog()
	f := New(Config{
		Terms: featuretest.Terms(log), Log: slog.New(slog.DiscardHandler),
		ACLs: &acl.Rules{Users: acl.Grants{
			"ada": {Role: acl.Admin}, "ci": {Role: acl.Deployer}, "team": {Role: acl.Deployer, Group: "/shop"},
			"mate": {Role: acl.Deployer, Group: "/shop"}, "bank": {Role: acl.Deployer, Group: "/bank"},
			"viewer": {Role: acl.Viewer, Group: "/shop"},
		}},
		Members: func() []selector.Node {
			return []selector.Node{{Peer: "p1", Name: "shop1", Pool: "shops"}, {Peer: "p2", Name: "hq"}}
		},
	})
	_, end := f.cfg.Terms.Begin(t.Context(), 1, f)
	t.Cleanup(end)
	return f
}

func expect(t *testing.T, f *Feature, user, call, body, want string) []byte {
	t.Helper()
	method, suffix, _ := strings.Cut(call, " ")
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, Path+suffix, strings.NewReader(body))
	if featuretest.Handler(f.Routes()).ServeHTTP(w, feature.WithPrincipal(r, user)); !strings.Contains(w.Body.String(), want) {
		t.Errorf("%s: %s %s: got %s, want %s", user, call, body, w.Body, want)
	}
	return w.Body.Bytes()
}

func TestRequestsAreValidatedAndLimitedToOwnServices(t *testing.T) {
	f := newFeature(t)
	info := &mesos.FrameworkInfo{
		Id: &mesos.FrameworkID{Value: new("f")}, Name: new("etl"), User: new("nobody"),
		Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: new(acl.GroupLabel), Value: new("/shop")}}},
	}
	admit := &registry.Op_AdmitFramework{AdmitFramework: &registry.AdmitFramework{Framework: info}}
	if err := f.cfg.Terms.Current().Commit(t.Context(), &registry.Op{Op: admit}); err != nil {
		t.Fatal(err)
	}
	for _, c := range [][3]string{
		{"ada", `"kind":"node_down"`, `"author":"ada"`},
		{"ada", `"comment":"everything"`, "needs a kind"},
		{"ada", `"kind":"node_down","duration":""`, "needs an end"},
		{"ada", `"kind":"node_down","duration":"-1h"`, "next 90 days"},
		{"ada", `"kind":"node_down","duration":"9999h"`, "next 90 days"},
		{"ada", `"kind":"node_down","duration":"2d"`, `"id"`},
		{"ada", `"kind":"typo"`, "kind is"},
		{"ada", `"kind":"no_leader"`, "cannot be silenced"},
		{"ada", `"kind":"node_down","selector":{"nodes":[]}`, "is empty"},
		{"ada", `"kind":"node_down","selector":{"pools":["shops"],"labels":null}`, "labels is empty"},
		{"ada", `"kind":"","service":"/shop"`, "kind is empty"},
		{"ada", `"kind":"node_down","service":null`, "service is empty"},
		{"ada", `"kind":"node_down","servise":"/shop"`, "unknown field"},
		{"ada", `"selector":{"nodes":["typo"]}`, "no node matches"},
		{"ci", `"kind":"node_down"`, "only services"},
		{"ci", `"service":"bank/db"`, `"/bank/db"`},
		{"team", `"selector":{"nodes":["shop1"]}`, "only services"},
		{"team", `"service":"/shopping"`, "only services"},
		{"team", `"service":"/shop/../bank"`, "only services"},
		{"team", `"service":"/"`, "only services"},
		{"team", `"job":"shop"`, "only services"},
		{"team", `"job":"shop/report"`, "job is"},
		{"team", `"job":"shop.."`, "job is"},
		{"team", `"kind":"job_failed","job":""`, "is empty"},
		{"team", `"job":"shop.report","service":"/shop/web"`, "only one of"},
		{"team", `"framework":"missing"`, "framework is"},
		{"bank", `"framework":"f"`, "framework is"},
		{"mate", `"framework":"f"`, `"service":"/shop/_frameworks/f"`},
		{"mate", `"job":"shop.report"`, `"service":"/shop/_jobs/report"`},
		{"team", `"service":"/shop"`, `"service":"/shop/"`},
	} {
		expect(t, f, c[0], "POST", `{"duration":"1h",`+c[1]+"}", c[2])
	}
	const own = `{"duration":"1h","service":"/shop/till"}`
	for range int(limits.Silences.Share) - 1 {
		expect(t, f, "team", "POST", own, `"id"`)
	}
	expect(t, f, "team", "POST", own, "already have")
	expect(t, f, "ada", "POST", own, `"id"`)
}

func TestOnlyAdminsRemoveSilencesOfNodes(t *testing.T) {
	f := newFeature(t)
	var s Silence
	if err := json.Unmarshal(expect(t, f, "ada", "POST", `{"duration":"1h","kind":"node_down"}`, `"id"`), &s); err != nil {
		t.Fatal(err)
	}
	expect(t, f, "team", "GET", "", "[]")
	expect(t, f, "team", "DELETE /"+s.ID, "", "no silence")
	expect(t, f, "ci", "DELETE /"+s.ID, "", "only services")
	expect(t, f, "ada", "DELETE /"+s.ID, "", "{}")
	expect(t, f, "ada", "GET", "", "[]")
}

func TestSilenceSelectsNodesUntilItIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFeature(t)
		expect(t, f, "ada", "POST", `{"duration":"1h","selector":{"pools":["shops"]}}`, `"id"`)
		<-time.After(59 * time.Minute)
		var s problems.Snapshot
		err := f.Observe(t.Context(), &s)
		if err != nil || len(s.Silences) != 1 || !maps.Equal(s.Silences[0].Nodes, map[string]bool{"p1": true, "shop1": true}) {
			t.Errorf("got %+v, %v", s.Silences, err)
		}
		<-time.After(3 * pruneInterval)
		if left, err := f.silences.List(); len(left) > 0 || err != nil {
			t.Errorf("got the records %v, %v", left, err)
		}
	})
}

func TestSilenceBelongsToItsGroup(t *testing.T) {
	f := newFeature(t)
	for _, c := range [][3]string{
		{"team", "mate", "{}"}, {"ada", "team", "{}"}, {"team", "ada", "{}"}, {"team", "bank", "no silence"},
	} {
		var s Silence
		added := expect(t, f, c[0], "POST", `{"duration":"1h","job":"shop.report"}`, `"id"`)
		if err := json.Unmarshal(added, &s); err != nil {
			t.Fatal(err)
		}
		expect(t, f, c[1], "DELETE /"+s.ID, "", c[2])
	}
	expect(t, f, "viewer", "GET", "", "shop.report")
	expect(t, f, "bank", "GET", "", "[]")
	if left := f.Credentials(); len(left) != 1 || left[0].Issuer != "team" || left[0].Holder != "job shop.report" {
		t.Errorf("got %+v, want the remaining silence with its author", left)
	}
}

func TestViewerCannotChangeSilences(t *testing.T) {
	f := newFeature(t)
	for user, allowed := range map[string]bool{"viewer": false, "team": true, "ada": true} {
		if err := f.authorizeChange(nil, user); (err == nil) != allowed {
			t.Errorf("%s: got %v", user, err)
		}
	}
}
