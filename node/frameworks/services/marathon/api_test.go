package marathon

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/node/feature/featuretest"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/runner"
	"muster/node/frameworks/services"
	"muster/offers/acl"
	"muster/offers/mesos"
)

// newAPI starts a scheduler as the leader, without any offers, and returns its API.
func newAPI(t testing.TB) *API {
	api, _ := startAPI(t, nil)
	return api
}

// newAPIWithStoredApp is like newAPI, but starts with an app stored by an earlier release.
func newAPIWithStoredApp(t testing.TB, id string) *API {
	f, err := definition.Parse([]byte(idle("/model")))
	if err != nil {
		t.Fatal(err)
	}
	a, err := f.New()
	if err != nil {
		t.Fatal(err)
	}
	a.ID = id
	record, err := json.Marshal(map[string]any{"app": a, "same": true})
	if err != nil {
		t.Fatal(err)
	}
	api, _ := startAPI(t, map[string][]byte{"service" + id: record})
	return api
}

// startAPI starts a scheduler that loads the given entries. It runs until stop is called or the test ends.
func startAPI(t testing.TB, initial map[string][]byte) (api *API, stop func()) {
	return startAPIWithPolicy(t, initial, placementtest.EmptyPolicy())
}

func startAPIWithPolicy(t testing.TB, initial map[string][]byte, policy placement.Policy) (api *API, stop func()) {
	policy.MinReadyTime = 10 * time.Second
	leads := make(chan struct{})
	offline := func(context.Context, *mesos.FrameworkInfo) (runner.Session, error) {
		return nil, errors.New("there is no cluster")
	}
	run := runner.New(runner.Config[*services.Scheduler, services.Event]{
		Store: services.Store, Subscribe: offline, Publish: func(list []services.Event) { api.Publish(list) },
		New: func(map[string][]byte) (*services.Scheduler, error) {
			close(leads)
			return services.New([32]byte{}, initial, policy)
		},
	})
	api = New(run, Config{Leader: "127.0.0.1:5050", Port: 5050})
	handlers.Store(api, featuretest.Handler(api.Routes()))
	t.Cleanup(func() { handlers.Delete(api) })
	term, stop := featuretest.Terms(featuretest.NewLog()).Begin(t.Context(), 1)
	run.Lead(term)
	t.Cleanup(stop)
	<-leads
	return api, stop
}

// handlers holds the handler of each running API, so that benchmarks do not measure its construction.
var handlers sync.Map

func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h, _ := handlers.Load(a)
	h.(http.Handler).ServeHTTP(w, r)
}

// send passes a request such as "GET /v2/apps" to the API. headers are pairs of name and value.
func send(api *API, call, body string, headers ...string) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(call, " ")
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	api.ServeHTTP(w, r)
	return w
}

// exchange is a test request, together with the expected response status and an expected substring of the body.
type exchange struct {
	call, body string
	code       int
	contains   string
}

// expect sends the requests in order and returns the body of the last response.
func expect(t testing.TB, api *API, list ...exchange) (body string) {
	t.Helper()
	for _, e := range list {
		w := send(api, e.call, e.body)
		body = w.Body.String()
		malformed := body != "" && e.call != "GET /ping" && !json.Valid(w.Body.Bytes())
		if w.Code != e.code || !strings.Contains(body, e.contains) || malformed {
			t.Errorf("%.200s %.200s\ngot %d %.2000s\nwant %d %s", e.call, e.body, w.Code, body, e.code, e.contains)
		}
	}
	return body
}

// inScheduler runs f on the scheduler's goroutine.
func inScheduler(t testing.TB, api *API, f func(s *services.Scheduler, now time.Time) error) {
	t.Helper()
	if err := api.run.Do(t.Context(), f); err != nil {
		t.Fatal(err)
	}
}

// Marathon clients depend on the status codes, and on certain words and fields in the responses.
func TestResponses(t *testing.T) {
	expect(t, newAPI(t), []exchange{
		{"GET /ping", "", 200, "pong"},
		{"GET /v2/apps", "", 200, `{"apps":[]}`},
		{"POST /v2/apps", `{"id":"/shop/web","cmd":"x","instances":2,"labels":{"a":"b"}}`, 201, `"deployments":[{"id":"`},
		{"POST /v2/apps/", `{"id":"/shop/web","cmd":"x"}`, 409, `already exists`},
		{"POST /v2/apps", `{"id":"/shop/web`, 400, `"message":"Invalid JSON"`},
		{"POST /v2/apps", `{"id":"/a","cmd":"x","cpus":-1}`, 422, `{"path":"/cpus","errors":[`},
		{"GET /v2/apps/shop/web", "", 200, `"tasksRunning":0`},
		{"GET /v2/apps/shop/web/tasks", "", 200, `{"tasks":[]}`},
		{"GET /v2/apps/shop/*", "", 200, `{"*":[{"id":"/shop/web"`},
		{"GET /v2/apps/none", "", 404, `"message":"App '/none' does not exist"`},
		{"GET /v2/apps?label=a%3D%3Db", "", 200, `"id":"/shop/web"`},
		{"GET /v2/apps?label=a%3D%3Db&label=other", "", 200, `{"apps":[]}`},
		{"GET /v2/apps?label=a+notin+(b,c)", "", 200, `{"apps":[]}`},
		{"GET /v2/apps?label=a%3D%3D%3D", "", 200, `{"apps":[]}`},
		{"GET /v2/apps?label=(", "", 400, `label`},
		{"PUT /v2/apps/shop/web", `{"instances":3}`, 409, `"deployments":[{"id":"`},
		{"PUT /v2/apps/shop/web?force=True", `{"instances":3}`, 200, `"deploymentId"`},
		{"GET /v2/apps/shop/web/versions", "", 200, `{"versions":["`},
		{"PATCH /v2/apps/none", `{"instances":3}`, 404, `does not exist`},
		{"PUT /v2/apps?dryRun=true", `[{"id":"/shop/db","cmd":"x"}]`, 200, `{"action":"StartApplication","app":"/shop/db"}`},
		{"GET /v2/deployments", "", 200, `"currentActions":[{"action":"ScaleApplication","app":"/shop/web"`},
		{"DELETE /v2/deployments/none", "", 404, ``},
		{"GET /v2/queue", "", 200, `"count":3`},
		{"GET /v2/groups/shop", "", 200, `"apps":[{"id":"/shop/web"`},
		{"GET /v2/groups/none", "", 404, ``},
		{"PUT /v2/groups/shop?force=true", `{"scaleBy":1.5}`, 200, `"version"`},
		{"GET /v2/apps/shop/web", "", 200, `"instances":5`},
		{"PUT /v2/apps?dryRun=true", `[{"id":"/all","groups":[{"id":"a","dependencies":["../b"],"apps":[{"id":"web","cmd":"x"}]},{"id":"b","apps":[{"id":"db","cmd":"x"}]}]}]`, 200, `{"actions":[{"action":"ScaleApplication","app":"/all/b/db"}]},{"actions":[{"action":"ScaleApplication","app":"/all/a/web"}]}`},
		{"GET /muster/v1/browse/services?search=WEB&state=waits", "", 200, `"id":"/shop/web","state":"waits","why":"no offers received yet`},
		{"GET /muster/v1/browse/services?limit=0", "", 200, `{"total":1,"matched":1,"states":{"waits":1},"rows":[]}`},
		{"GET /muster/v1/browse/services?sort=colour", "", 400, `colour`},
		{"GET /muster/v1/browse/service?id=/shop/web", "", 200, `"ready":0,"instances":5`},
		{"GET /muster/v1/browse/service?id=/none", "", 404, `does not exist`},
		{"GET /muster/v1/browse/instances?service=/shop/web", "", 200, `"rows":[]`},
		{"HEAD /v2/pods", "", 200, ``},
		{"POST /v2/pods", `{"id":"/shop/pod","containers":[{"name":"a","exec":{"command":{"shell":"x"}},"resources":{"cpus":0.1,"mem":32}}]}`, 201, `"scaling":{"kind":"fixed","instances":1}`},
		{"POST /v2/pods", `{"id":"/shop/pod","containers":[{"name":"a","exec":{"command":{"shell":"x"}},"resources":{"cpus":0.1,"mem":32}}]}`, 409, `already exists`},
		{"POST /v2/pods", `{"id":"/p","containers":[{"name":"a","resources":{"cpus":0.1,"mem":32}}]}`, 422, `{"path":"/containers(0)","errors":[`},
		{"GET /v2/pods", "", 200, `[{"id":"/shop/pod"`},
		{"GET /v2/pods/shop/pod", "", 200, `{"id":"/shop/pod"`},
		{"GET /v2/pods/shop/pod::status", "", 200, `"status":"DEGRADED"`},
		{"GET /v2/pods::status", "", 200, `[{"id":"/shop/pod"`},
		{"GET /v2/pods/shop/pod::versions", "", 200, `["20`},
		{"DELETE /v2/pods/shop/pod::instances/none", "", 404, `does not exist`},
		{"PUT /v2/pods/shop/other", `{"id":"/shop/pod","containers":[{"name":"a","exec":{"command":{"shell":"x"}},"resources":{"cpus":0.1,"mem":32}}]}`, 400, `is not`},
		{"GET /v2/apps/shop/pod", "", 404, `does not exist`},
		{"GET /v2/apps/shop/pod?pods=true", "", 200, `"pod":{"containers"`},
		{"PUT /v2/apps/shop/pod?pods=true&force=true", `{"instances":-1}`, 422, `"path":"/instances"`},
		{"PUT /v2/apps/shop/pod?pods=true&force=true", `{"instances":1.5}`, 422, `"path":"/instances"`},
		{"GET /v2/groups/shop", "", 200, `"pods":[{"id":"/shop/pod"`},
		{"GET /v2/deployments", "", 200, `"affectedPods":["/shop/pod"]`},
		{"GET /v2/queue", "", 200, `"pod":{"id":"/shop/pod"`},
		{"DELETE /v2/pods/shop/pod?force=true", "", 202, ``},
		{"GET /v2/pods/shop/pod", "", 404, ``},
		{"GET /v2/events", "", 405, ``},
		{"GET /v2/leader", "", 200, `{"leader":"127.0.0.1:5050"}`},
		{"DELETE /v2/groups/shop?force=true", "", 200, `"deploymentId"`},
		{"GET /v2/apps", "", 200, `{"apps":[]}`},
		{"GET /v2/info", "", 200, `"mesos_role":"*"`},
		{"GET /v2/schemas", "", 200, `["app","group","pod"]`},
		{"GET /v2/schemas/app", "", 200, `"args":{"items":{"type":["string"]},"type":["array"]}`},
		{"GET /v2/schemas/none", "", 404, ``},
		{"POST /v2/apps", `{"id":"db","cmd":"x","container":{"volumes":[{"containerPath":"d","persistent":{"size":1}}]}}`,
			201, `"residency":{"relaunchEscalationTimeoutSeconds":3600,"taskLostBehavior":"WAIT_FOREVER"}`},
		{"GET /v2/none", "", 404, `"message"`},
	}...)
}

// A client that reconnects receives the events that it missed.
func TestEventsAreReplayed(t *testing.T) {
	s := &stream{}
	s.add("a", map[string]any{})
	s.add("b", map[string]any{})
	all, _, _ := s.after(0)
	if len(all) != 2 || all[0].kind != "a" || all[0].id >= all[1].id {
		t.Fatalf("%+v", all)
	}
	rest, more, ok := s.after(all[0].id)
	if len(rest) != 1 || rest[0].kind != "b" || !ok {
		t.Errorf("%+v", rest)
	}
	for range 2 * keptEvents {
		s.add("c", map[string]any{})
	}
	<-more
	if _, _, ok := s.after(all[0].id); ok {
		t.Error("after() succeeded for an evicted event, want it to report that events were lost")
	}
}

func TestWarningHeaderNamesInvalidVIPLabel(t *testing.T) {
	body := `{"id":"a","cmd":"x","portDefinitions":[{"labels":{"VIP_0":"/a:80","VIP_1":"/a"}}]}`
	got := send(newAPI(t), "POST /v2/apps", body).Header().Values("Warning")
	if len(got) != 1 || !strings.Contains(got[0], `ignored a VIP label of /a: \"/a\" is not NAME:PORT`) {
		t.Errorf("got %q", got)
	}
}

type fakeACLs struct {
	grant    acl.Grant
	onlyUser string // if set, callers may run tasks only as this user
}

func (f fakeACLs) Grant(string) (acl.Grant, bool) { return f.grant, true }

func (f fakeACLs) AllowsSome(string, acl.Action) bool { return f.grant.Role != acl.Viewer }

func (f fakeACLs) AuthorizeChange(_, change, user string) error {
	if f.onlyUser != "" && user != f.onlyUser {
		return errors.New("denied: " + change)
	}
	return nil
}
