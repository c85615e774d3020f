package marathon

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/feature"
	"muster/node/frameworks/services"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/resource"
)

// launch sends one large offer and returns the ID of the first task of an app.
func launch(t testing.TB, api *API, id string) (task string) {
	t.Helper()
	inScheduler(t, api, func(s *services.Scheduler, now time.Time) error {
		set, err := resource.Parse("cpus:64;mem:65536;ports:[31000-40000]")
		if err != nil {
			return err
		}
		s.Handle(now, &scheduler.Event{Type: scheduler.Event_OFFERS.Enum(), Offers: &scheduler.Event_Offers{
			Offers: []*mesos.Offer{{
				Id: &mesos.OfferID{Value: proto.String("offer")}, AgentId: &mesos.AgentID{Value: proto.String("agent")},
				Hostname: proto.String("host"), Resources: set.Allocate("*").Proto(),
				AllocationInfo: &mesos.Resource_AllocationInfo{Role: proto.String("*")},
			}},
		}})
		s.Tick(now)
		st, _, _ := s.Service(now, id)
		if len(st.Instances) == 0 {
			return fmt.Errorf("%s was not launched: %v", id, st.Refusals)
		}
		task = st.Instances[0].Task
		return nil
	})
	return task
}

// reportRunning sends a TASK_RUNNING update with a timestamp in the past. The labels alternate between keys and values.
func reportRunning(t testing.TB, api *API, task string, ago time.Duration, healthy *bool, labels ...string) {
	t.Helper()
	status := &mesos.TaskStatus{
		TaskId: &mesos.TaskID{Value: &task}, AgentId: &mesos.AgentID{Value: proto.String("agent")},
		State: mesos.TaskState_TASK_RUNNING.Enum(), Healthy: healthy,
	}
	for i := 0; i < len(labels); i += 2 {
		status.Labels = &mesos.Labels{
			Labels: append(status.Labels.GetLabels(), &mesos.Label{Key: &labels[i], Value: &labels[i+1]}),
		}
	}
	inScheduler(t, api, func(s *services.Scheduler, now time.Time) error {
		update := &scheduler.Event_Update{Status: status}
		s.Handle(now.Add(-ago), &scheduler.Event{Type: scheduler.Event_UPDATE.Enum(), Update: update})
		return nil
	})
}

func TestAppRollbackAcceptsID(t *testing.T) {
	api := newAPI(t)
	first := field(t, expect(t, api, exchange{"POST /v2/apps", idle("/sales/web"), 201, ""}), "version")
	expect(t, api, []exchange{
		{"PUT /v2/apps/sales/web", `{"cmd":"y"}`, 200, ""},
		{"PUT /v2/apps/sales/web", `{"id":"/other","version":"` + first + `"}`, 422, `"path":"/id"`},
		{"PUT /v2/apps/sales/web", `{"id":"/sales/web","cmd":null,"version":"` + first + `"}`, 200, ""},
		{"GET /v2/apps/sales/web", "", 200, `"cmd":"x"`},
	}...)
}

func TestDryRunChangesNothingOnAnyRoute(t *testing.T) {
	api := newAPI(t)
	state := expect(t, api, exchange{"POST /v2/apps", idle("/g/a"), 201, ""},
		exchange{"POST /v2/pods", idlePod("/g/p"), 201, ""}, exchange{"GET /v2/groups", "", 200, ""})
	expect(t, api, []exchange{
		{"POST /v2/apps?dryRun=true", idle("/h/b"), 200, "StartApplication"},
		{"PUT /v2/apps/g/a?dryRun=true", `{"instances":2}`, 200, "ScaleApplication"},
		{"DELETE /v2/apps/g/a?dryRun=true", "", 200, "StopApplication"},
		{"POST /v2/pods?dryRun=true", idlePod("/q"), 200, "StartPod"},
		{"DELETE /v2/groups/g?dryRun=true", "", 200, "StopPod"},
		{"PUT /v2/groups/g?dryRun=true", `{"enforceRole":true}`, 200, `{"steps":[]}`},
		{"PUT /v2/groups/g?dryRun=true", `{"dependencies":["/g/a"]}`, 422, "depend on each other"},
		{"DELETE /v2/apps/g/a/tasks?dryRun=true", "", 400, "dryRun"},
		{"PUT /v2/apps/g/a?undoAfterSeconds=1e300", `{"instances":2}`, 400, "undoAfterSeconds"},
		{"GET /v2/groups", "", 200, state},
	}...)
}

func TestDeleteSeveralApps(t *testing.T) {
	expect(t, newAPI(t), []exchange{
		{"PUT /v2/apps", `[{"id":"a","cmd":"x"},{"id":"b","cmd":"x","dependencies":["/a"]}]`, 200, ""},
		{"DELETE /v2/apps", "", 400, ""},
		{"DELETE /v2/apps?id=/a&id=/none", "", 404, "/none"},
		{"DELETE /v2/apps?id=/a&id=b&force=false", "", 409, "locked"},
		{"DELETE /v2/apps?id=/a&id=b", "", 200, "deploymentId"},
		{"GET /v2/deployments", "", 200, "[]"},
		{"GET /v2/apps", "", 200, `{"apps":[]}`},
	}...)
}

func TestGroupFileCannotDeleteVolumesByOmission(t *testing.T) {
	const db = `{"id":"/g/db","cmd":"x","container":{"volumes":[{"containerPath":"d","persistent":{"size":1}}]}}`
	expect(t, newAPI(t), []exchange{
		{"POST /v2/apps", db, 201, ""},
		{"PUT /v2/apps?force=true", `[{"id":"g","apps":[` + idle("web") + `]}]`, 422, "rm --wipe /g/db"},
		{"PUT /v2/apps?force=true", `[{"id":"g","apps":[` + idle("web") + `]},` + db + `]`, 200, ""},
		{"GET /v2/apps/g/db", "", 200, ""},
	}...)
}

func TestStoredAppBelowReservedSegmentIsReachable(t *testing.T) {
	expect(t, newAPIWithStoredApp(t, "/x/tasks/worker"), []exchange{
		{"GET /v2/apps/x/tasks/worker", "", 200, `"id":"/x/tasks/worker"`},
		{"GET /v2/apps/x/tasks/worker/tasks", "", 200, `{"tasks":[]}`},
		{"DELETE /v2/apps/x/tasks/worker", "", 200, "deploymentId"},
		{"PUT /v2/apps/x/tasks/worker", `{"cmd":"x"}`, 422, `"path":"/id"`},
	}...)
}

func TestKillAffectsOnlyTheNamedApp(t *testing.T) {
	api := newAPI(t)
	expect(t, api, exchange{"PUT /v2/apps", `[{"id":"/a","cmd":"x"},{"id":"/shop/b","cmd":"x"}]`, 200, ""})
	ofA, ofB := launch(t, api, "/a"), launch(t, api, "/shop/b")
	goMarathon := strings.ReplaceAll(ofB[:strings.LastIndex(ofB, ".")], "_", "/")
	expect(t, api, []exchange{
		{"DELETE /v2/apps/a/tasks/" + ofB, "", 404, ""},
		{"DELETE /v2/apps/a/tasks/a", "", 404, ""},
		{"DELETE /v2/apps/a/tasks?host=other", "", 200, `{"tasks":[]}`},
		{"DELETE /v2/apps/a/tasks?host=*", "", 200, ofA},
		{"GET /v2/apps/shop/b/tasks", "", 200, "TASK_STAGING"},
		{"DELETE /v2/apps/" + goMarathon + "/tasks/" + ofB, "", 200, `{"task":{"id":"` + ofB},
	}...)
}

func TestTaskViews(t *testing.T) {
	api := newAPI(t)
	expect(t, api, exchange{"POST /v2/apps", `{"id":"/a","cmd":"x","networks":[{"mode":"container","name":"n"}],
		"container":{"portMappings":[{"containerPort":80,"name":"http-api"},{"containerPort":81,"hostPort":31005}]},
		"readinessChecks":[{"preserveLastResponse":true}]}`, 201, ""})
	expect(t, api, exchange{"GET /v2/queue", "", 200, `"count":1,"role":"*"`})
	python := send(api, "GET /v2/queue", "", "User-Agent", "python-requests/2", "Content-Type", "application/json")
	if strings.Contains(python.Body.String(), `"count":1,"role"`) {
		t.Errorf("the response has a field that marathon-python cannot parse: %s", python.Body)
	}
	task := launch(t, api, "/a")
	reportRunning(t, api, task, time.Minute, nil)
	expect(t, api, []exchange{
		{"GET /v2/apps?embed=tasks", "", 200, `"ports":[31005]`},
		{"GET /v2/apps?embed=apps.failures", "", 200, task},
		{"GET /v2/apps?embed=tasks&pods=true", "", 200, `"unready":true`},
		{"GET /v2/apps/a?embed=app.taskStats", "", 200,
			`"totalSummary":{"stats":{"counts":{"staged":0,"running":1,"healthy":0,"unhealthy":0},"lifeTime":{`},
		{"GET /v2/deployments", "", 200, `[{"name":"readinessCheck","taskId":"` + task + `","ready":false}]`},
	}...)
	text := send(api, "GET /v2/apps/a/tasks", "", "Accept", "text/plain")
	if got := text.Body.String(); got != "a\t10000\t\na\t10001\thost:31005\t\n" {
		t.Errorf("got %q", got)
	}
	if got := text.Header().Get("X-Marathon-Leader"); got != "http://127.0.0.1:5050" {
		t.Errorf("got X-Marathon-Leader %q, want http://127.0.0.1:5050", got)
	}
}

func TestHealthResultsArePerCheck(t *testing.T) {
	api := newAPI(t)
	expect(t, api, exchange{"POST /v2/apps", `{"id":"/a","cmd":"x",
		"healthChecks":[{"protocol":"TCP","intervalSeconds":60},{"intervalSeconds":60}]}`, 201, ""})
	task := launch(t, api, "/a")
	reportRunning(t, api, task, time.Hour, nil)
	expect(t, api, exchange{"GET /v2/apps/a", "", 200, `"tasksHealthy":0,"tasksUnhealthy":1`})

	reportRunning(t, api, task, 50*time.Minute, proto.Bool(true))
	reportRunning(t, api, task, 10*time.Minute, proto.Bool(false), "consecutive_failures", "2", "failures_by_check", "0,2")
	reportRunning(t, api, task, 0, proto.Bool(false)) // send the status as a reconciliation would
	list, err := api.status(httptest.NewRequest("GET", "/", nil), "/a")
	if err != nil {
		t.Fatal(err)
	}
	view := tasksOf(list[0].Status)[0]
	passing, failing := view.Health[0], view.Health[1]
	if !passing.Alive || passing.LastSuccess < timestamp(time.Now().Add(-2*time.Minute)) || passing.LastFailure != "" {
		t.Errorf("wrong result for the passing check: %+v", passing)
	}
	if failing.Alive || failing.Failures != 2 || failing.FirstSuccess != passing.FirstSuccess ||
		failing.LastSuccess <= failing.FirstSuccess || failing.LastSuccess >= failing.LastFailure {
		t.Errorf("wrong result for the failing check: %+v", failing)
	}
	if view.Ready(list[0].App) {
		t.Error("Ready() = true for the task, want false")
	}
}

func TestWarningHeaderNamesIgnoredFields(t *testing.T) {
	api := newAPI(t)
	pod := strings.Replace(idlePod("/p"), "{", `{"colour":1,`, 1)
	for _, c := range []struct{ call, body, want string }{
		{"POST /v2/apps", `{"id":"a","cmd":"x","instances":0,"memory":1}`, "memory (did you mean mem?)"},
		{"PUT /v2/apps/a", `{"container":{"colour":1}}`, "container.colour"},
		{"PUT /v2/apps?dryRun=true", `[` + idle("b") + `,{"id":"c","cmd":"x","colour":1}]`, "[1].colour"},
		{"POST /v2/pods", pod, "colour"},
		{"PUT /v2/groups/g", `{"instances":1}`, "instances"},
		{"PUT /v2/groups/g", `{"apps":[{"id":"a","cmd":"x","colour":1}]}`, "apps[0].colour"},
	} {
		got := send(api, c.call, c.body).Header().Values("Warning")
		if len(got) != 1 || !strings.HasPrefix(got[0], `299 muster "ignored unknown field `+c.want) {
			t.Errorf("%s: got %q, want %s", c.call, got, c.want)
		}
	}
	got := send(api, "POST /v2/apps", `{"id":"d","cmd":"x","ports":[10000]}`).Header().Values("Warning")
	if !slices.Equal(got, []string{`299 muster "service port 10000 of /d is also used by /a"`}) {
		t.Errorf("got %q", got)
	}
}

func TestWarningHeaderIsBoundedAndQuoted(t *testing.T) {
	body := `{"id":"a","cmd":"x"`
	for n := range 500 {
		body += fmt.Sprintf(`,"%d\r\nX: \"\\\u001bé%s":1`, n, strings.Repeat("y", 500))
	}
	all := strings.Join(send(newAPI(t), "POST /v2/apps", body+"}").Header().Values("Warning"), "")
	unprintable := strings.ContainsFunc(all, func(c rune) bool { return c < ' ' || c > '~' })
	if len(all) > 2000 || unprintable || !strings.HasSuffix(all, ` more"`) {
		t.Errorf("%d bytes: %q", len(all), all)
	}
	if got := quoteWarning("a\"b\\c\né"); got != `"a\"b\\c??"` {
		t.Error(got)
	}
}

func TestEveryChangeIsAuthorized(t *testing.T) {
	api := newAPI(t)
	id := field(t, expect(t, api, exchange{"PUT /v2/apps/g/a", `{"cmd":"x"}`, 201, ""}), "deploymentId")
	api.info.ACLs = fakeACLs{onlyUser: "alice"}
	asRoot := strings.Replace(idlePod("/p"), `"containers":[{`, `"user":"alice","containers":[{"user":"root",`, 1)
	hookAs := func(user string) string {
		return `{"id":"h","user":"alice","container":{"type":"DOCKER","docker":{"image":"x"}},
			"labels":{"muster.compose.pre_stop":"[{\"command\":[\"id\"],\"user\":\"` + user + `\"}]"}}`
	}
	expect(t, api, []exchange{
		{"POST /v2/apps", `{"id":"b","cmd":"x","user":"alice"}`, 201, ""},
		{"POST /v2/apps", hookAs("root"), 403, "denied: create service /h"},
		{"POST /v2/apps", hookAs("alice"), 201, ""},
		{"PUT /v2/apps/h", hookAs("root"), 403, "denied: update or restart service /h"},
		{"POST /v2/pods", asRoot, 403, "denied: create service /p"},
		{"PUT /v2/apps/g/a", `{"instances":3}`, 403, "denied: scale service /g/a"},
		{"PUT /v2/apps/g/a", `{"user":"alice"}`, 403, "denied: update or restart service /g/a"},
		{"POST /v2/apps/g/a/restart", "", 403, "denied: update or restart service /g/a"},
		{"DELETE /v2/apps/g/a", "", 403, "denied: delete service /g/a"},
		{"PUT /v2/apps?dryRun=true", `[` + idle("c") + `]`, 403, "denied"},
		{"DELETE /v2/deployments/" + id + "?force=true", "", 403, "denied"},
		{"PUT /v2/groups/g", `{"dependencies":["/b"]}`, 403, "denied: change group /g"},
		{"POST /v2/groups", `{"id":"/empty"}`, 403, "denied: change group /empty"},
		{"DELETE /v2/queue/g/a/delay", "", 403, "denied: reset the launch delay of service /g/a"},
	}...)
	rt := feature.NewMux(api.Routes()...).Match(httptest.NewRequest(http.MethodDelete, "/v2/leader", nil))
	if rt.Audience != feature.Admins || rt.Authorize != nil {
		t.Errorf("%s does not require the action manage_cluster", rt.Pattern)
	}
}

func TestDeleteLeaderTransfersLeadership(t *testing.T) {
	api, results := newAPI(t), []error{errors.New("only voter"), nil}
	api.info.TransferLeadership = func(context.Context) (err error) {
		err, results = results[0], results[1:]
		return err
	}
	expect(t, api, []exchange{
		{"DELETE /v2/leader?backup=file:///b", "", 422, "/backup"},
		{"DELETE /v2/leader", "", 409, "only voter"},
		{"DELETE /v2/leader", "", 200, "Leadership abdicated"},
	}...)
}

func TestEventStream(t *testing.T) {
	api := newAPI(t)
	created := expect(t, api, exchange{"PUT /v2/apps/g/a", `{"cmd":"x","healthChecks":[{}]}`, 201, ""})
	id := field(t, created, "deploymentId")
	expect(t, api, exchange{"PUT /v2/apps/g/a", `{"cmd":"y"}`, 409, ""},
		exchange{"DELETE /v2/deployments/" + id, "", 200, ""})

	inScheduler(t, api, func(s *services.Scheduler, now time.Time) error {
		s.Handle(now, &scheduler.Event{Type: scheduler.Event_UPDATE.Enum(), Update: &scheduler.Event_Update{
			Status: &mesos.TaskStatus{
				TaskId: &mesos.TaskID{Value: proto.String("g_b.instance-1._app.1")}, State: mesos.TaskState_TASK_KILLED.Enum(),
			},
		}})
		return nil
	})

	ctx, cancel := context.WithCancel(t.Context())
	cancel() // the handler replays the events and returns
	r, w := httptest.NewRequestWithContext(ctx, "GET", "/v2/events", nil), httptest.NewRecorder()
	r.Header.Set("Accept", "text/event-stream")
	r.Header.Set("Last-Event-ID", "0")
	api.ServeHTTP(w, r)
	rest := w.Body.String()
	for _, want := range []string{
		"add_health_check_event", `"group_change_success","groupId":"/g"`, "deployment_info", "api_post_event",
		`"group_change_failed","groupId":"/g","reason":"App is locked`, `"deployment_failed","id":"` + id,
		"remove_health_check_event", `"appId":"/g/a","eventType":"app_terminated_event"`, "deployment_success",
		`"unknown_instance_terminated_event","instanceId":"g_b.instance-1","runSpecId":"/g/b"`, "event_stream_attached",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("%s is missing or out of order in\n%s", want, w.Body)
		}
	}
}
