package api_test

import (
	"net/http"
	"strings"
	"testing"

	"muster/node/agent/state"
	"muster/node/api"
	"muster/node/api/agentapi"
	"muster/node/api/files"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/view"
	"muster/telemetry/metrics"
)

// requestAs sends a request to h as the given principal. The test authenticator accepts any principal without a secret.
func requestAs(t *testing.T, h http.Handler, who, line string) (int, string) {
	t.Helper()
	line, call, hasCall := strings.Cut(line, " {")
	if hasCall {
		call = "{" + call
	}
	r := request(line, call, jsonType)
	r.SetBasicAuth(who, "")
	rec := do(h, r)
	return rec.Code, rec.Body.String()
}

func rulesOf(t *testing.T, text string) *acl.Rules {
	t.Helper()
	rules, err := acl.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return rules
}

// TestReadsAreFilteredByACLs runs frameworks as the users "u" and "v". The principal "ann" may view only the frameworks
// of user "u", and may not view tasks that run as root.
func TestReadsAreFilteredByACLs(t *testing.T) {
	rules := rulesOf(t, `{"permissive": false,
		"view_frameworks": [{"principals": {"values": ["ops"]}, "users": {"type": "ANY"}}, {"principals": {"values": ["ann"]}, "users": {"values": ["u"]}}],
		"view_tasks": [{"principals": {"values": ["ops"]}, "users": {"type": "ANY"}}, {"principals": {"values": ["ann"]}, "users": {"values": ["u"]}}],
		"view_executors": [{"principals": {"values": ["ops"]}, "users": {"type": "ANY"}}],
		"view_flags": [{"principals": {"values": ["ops"]}, "flags": {"type": "ANY"}}],
		"get_maintenance_schedules": [{"principals": {"values": ["ops"]}, "machines": {"type": "ANY"}}],
		"get_endpoints": [{"principals": {"values": ["ops"]}, "paths": {"type": "ANY"}}]}`)
	w := newWorldWith(t, api.Config{Auth: named{}, ACLs: rules}, nil).populate()
	other, asRoot := frameworkFact("F2"), taskFact("F1", "t-root", mesos.TaskState_TASK_RUNNING, 1)
	other.FrameworkInfo.User, asRoot.User = new("v"), new("root")
	w.views.Apply(view.FrameworkEvent(other), view.TaskEvent(taskFact("F2", "t-other", mesos.TaskState_TASK_RUNNING, 1), nil, false), view.TaskEvent(asRoot, nil, false))
	for _, line := range []string{
		"GET /state", "GET /frameworks", "GET /tasks", `POST /api/v1 {"type":"GET_STATE"}`, `POST /api/v1 {"type":"GET_TASKS"}`,
		`POST /api/v1?id_part=t {"type":"GET_TASKS"}`,
	} {
		for who, sees := range map[string][]string{"ops": {"n-t1", "n-t0", "t-root", "t-other"}, "ann": {"n-t1", "n-t0"}, "eve": nil} {
			code, body := requestAs(t, w.handler, who, line)
			for _, task := range []string{"n-t1", "n-t0", "t-root", "t-other"} {
				if want := strings.Contains(strings.Join(sees, " "), task); code != 200 || strings.Contains(body, `"`+strings.TrimPrefix(task, "n-")+`"`) != want {
					t.Errorf("%s as %s: got status %d and task %s listed = %t, want 200 and %t",
						line, who, code, task, !want, want)
				}
			}
		}
	}
	for _, line := range []string{"GET /flags", "GET /metrics/snapshot", "GET /metrics", `POST /api/v1 {"type":"GET_FLAGS"}`, `POST /api/v1 {"type":"GET_MAINTENANCE_SCHEDULE"}`} {
		for who, want := range map[string]int{"ops": 200, "ann": 403} {
			if code, body := requestAs(t, w.handler, who, line); code != want {
				t.Errorf("%s as %s: %d %s", line, who, code, clip(body))
			}
		}
	}
}

// TestContainerCallsEnforceACLs uses ACLs that let the principal "ann" run tasks only as the user "nobody", and manage
// only the containers of the user "u".
func TestContainerCallsEnforceACLs(t *testing.T) {
	rules := rulesOf(t, `{"permissive": false,
		"run_tasks": [{"principals": {"values": ["ann"]}, "users": {"values": ["nobody"]}}],
		"launch_standalone_containers": [{"principals": {"values": ["ops"]}, "users": {"type": "ANY"}}],
		"kill_nested_containers": [{"principals": {"values": ["ann"]}, "users": {"values": ["u"]}}],
		"launch_nested_containers_as_user": [{"principals": {"values": ["ann"]}, "users": {"values": ["u"]}}],
		"launch_nested_containers_under_parent_with_user": [{"principals": {"values": ["ann"]}, "users": {"type": "ANY"}}],
		"access_sandboxes": [{"principals": {"values": ["ann"]}, "users": {"values": ["v"]}}]}`)
	in := func(container, user string) *state.Executor {
		return &state.Executor{ContainerID: container, Info: &mesos.ExecutorInfo{}, Framework: &mesos.FrameworkInfo{Id: frameworkID("F"), User: &user}}
	}
	s := &state.Agent{Executors: []*state.Executor{in("own", "u"), in("other", "v")}}
	h := agentapi.New(api.Config{Auth: named{}, ACLs: rules}, fixedAgent{s: s, Containers: &namedContainers{}, Executors: &calledExecutors{}}, fixedMeter{},
		files.New(oneSandbox{t.TempDir()}, "", rules), metrics.New(), nil)
	for _, c := range []struct {
		who, line string
		code      int
	}{
		{"ann", `POST /api/v1 {"type":"LAUNCH_CONTAINER","launch_container":{"container_id":{"value":"x"},"command":{"value":"id"}}}`, 403},
		{"ops", `POST /api/v1 {"type":"LAUNCH_CONTAINER","launch_container":{"container_id":{"value":"x"},"command":{"value":"id"}}}`, 200},
		{"ann", `POST /api/v1 {"type":"LAUNCH_CONTAINER","launch_container":{"container_id":{"value":"x","parent":{"value":"own"}}}}`, 200},
		{"ann", `POST /api/v1 {"type":"LAUNCH_CONTAINER","launch_container":{"container_id":{"value":"x","parent":{"value":"own"}},"command":{"user":"root"}}}`, 403},
		{"ann", `POST /api/v1 {"type":"LAUNCH_NESTED_CONTAINER","launch_nested_container":{"container_id":{"value":"x","parent":{"value":"other"}}}}`, 403},
		{"ann", `POST /api/v1 {"type":"KILL_CONTAINER","kill_container":{"container_id":{"value":"x","parent":{"value":"own"}}}}`, 200},
		{"ann", `POST /api/v1 {"type":"KILL_CONTAINER","kill_container":{"container_id":{"value":"x","parent":{"value":"other"}}}}`, 403},
		{"ann", `POST /api/v1 {"type":"ATTACH_CONTAINER_OUTPUT","attach_container_output":{"container_id":{"value":"own"}}}`, 403},
		{"ann", `POST /api/v1 {"type":"PRUNE_IMAGES"}`, 501}, // the agent has no image store
		{"ann", "GET /containers", 403},
		{"ann", "GET /files/browse?path=/frameworks/F/executors/E/runs/latest", 403}, // oneSandbox reports ann as the user
	} {
		if code, body := requestAs(t, h, c.who, c.line); code != c.code {
			t.Errorf("%s as %s: %d %s, want %d", c.line, c.who, code, clip(body), c.code)
		}
	}
}

func TestPublicEndpointsNeedNoCredentials(t *testing.T) {
	for _, c := range []struct {
		line         string
		closed, open int // expected status codes without and with AnonymousReads
	}{
		{"GET /health", 200, 200}, {"GET /version", 200, 200}, {"GET /master/redirect", 307, 307},
		{"GET /state", 401, 200}, {"GET /metrics/snapshot", 401, 200}, {"GET /metrics", 401, 200},
		{"POST /teardown", 401, 401}, {`POST /api/v1 {"type":"GET_STATE"}`, 401, 401}, {"GET /muster/v1/explain", 401, 401},
	} {
		for reads, want := range map[bool]int{false: c.closed, true: c.open} {
			w := newWorldWith(t, api.Config{Auth: refuseAll{}, AnonymousReads: reads}, nil).populate()
			line, call, _ := strings.Cut(c.line, " {")
			if rec := do(w.handler, request(line, "{"+call, jsonType)); rec.Code != want {
				t.Errorf("%s (public reads = %t): got status %d, want %d", c.line, reads, rec.Code, want)
			}
		}
	}
}

func TestGroupUsersSeeOnlyTheirOwnReservations(t *testing.T) {
	rules := (*acl.Rules)(nil).WithUsers(acl.Grants{"ann": {Role: acl.Viewer, Group: "/a"}, "ops": {Role: acl.Viewer}})
	w := newWorldWith(t, api.Config{Auth: named{}, ACLs: rules}, nil).populate()
	agent, framework := agentFact("S1"), frameworkFact("F1")
	for _, id := range []string{"a_db.instance-1", "b_db.instance-1"} {
		r := scalarOf("disk", 1)
		r.Disk = &mesos.Resource_DiskInfo{Persistence: &mesos.Resource_DiskInfo_Persistence{Id: &id}}
		r.Reservations = []*mesos.Resource_ReservationInfo{{
			Role: new("dev"), Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: new("marathon_task_id"), Value: &id}}},
		}}
		agent.TotalResources = append(agent.TotalResources, r)
	}
	framework.FrameworkInfo.Principal, framework.AllocatedResources = new(acl.BuiltInPrincipal), agent.TotalResources
	w.views.Apply(view.AgentEvent(agent), view.FrameworkEvent(framework))
	for _, line := range []string{"GET /state", "GET /slaves", `POST /api/v1 {"type":"GET_STATE"}`} {
		for _, who := range []string{"ann", "ops", "ann"} {
			_, body := requestAs(t, w.handler, who, line)
			if !strings.Contains(body, "a_db") || strings.Contains(body, "b_db") != (who == "ops") {
				t.Errorf("%s as %s: %s", line, who, body)
			}
		}
	}
}

func TestCallWithTooManyElementsIsRejected(t *testing.T) {
	body := `{"type":"UPDATE_WEIGHTS","update_weights":{"weight_infos":[{}` + strings.Repeat(",{}", 100_000) + "]}}"
	got := do(newWorld(t).handler, request("POST /api/v1", body, jsonType))
	if !strings.Contains(got.Body.String(), "split the request") {
		t.Errorf("status %d: %s", got.Code, clip(got.Body.String()))
	}
}
