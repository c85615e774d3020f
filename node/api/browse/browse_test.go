package browse

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/node/api/listing"
	"muster/node/problems"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/view"
)

// rig is a cluster of two nodes: node-a runs tasks, and node-b is unresponsive.
type rig struct {
	t    *testing.T
	view *view.View
	cfg  Config

	handler http.Handler // if nil, each request uses a new handler
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, view: view.New()}
	now := time.Now()
	r.cfg = Config{
		Snapshot: func(context.Context) (*view.View, error) { return r.view.Clone(), nil },
		Members: func() []Member {
			return []Member{{Peer: "pa", Name: "node-a", AgentID: "S0", Role: "leader", Alive: true, Started: now}, {Peer: "pb", Name: "node-b", AgentID: "S1", LastSeen: now}}
		},
	}
	for _, id := range []string{"S0", "S1"} {
		r.view.Apply(view.AgentEvent(&master.Response_GetAgents_Agent{
			AgentInfo: &mesos.AgentInfo{Id: &mesos.AgentID{Value: &id}, Hostname: new("host-" + id)}, Active: new(true), TotalResources: cpus(8),
		}))
	}
	for id, role := range map[string]string{"F0": "web", "F1": "secret"} {
		r.view.Apply(view.FrameworkEvent(&master.Response_GetFrameworks_Framework{
			FrameworkInfo: &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: &id}, Name: new("name of " + id), Roles: []string{role}, Capabilities: multiRole}, Connected: new(true), Active: new(true),
		}))
	}
	return r
}

var multiRole = []*mesos.FrameworkInfo_Capability{{Type: mesos.FrameworkInfo_Capability_MULTI_ROLE.Enum()}}

func cpus(v float64) []*mesos.Resource {
	return []*mesos.Resource{{Name: new("cpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: &v}}}
}

func (r *rig) task(id string, state mesos.TaskState, status *mesos.TaskStatus, use float64) {
	status.State = &state
	r.view.Apply(view.TaskEvent(&mesos.Task{
		TaskId: &mesos.TaskID{Value: &id}, Name: new(id), FrameworkId: &mesos.FrameworkID{Value: new("F0")}, AgentId: &mesos.AgentID{Value: new("S0")},
		State: &state, Statuses: []*mesos.TaskStatus{status}, Resources: cpus(use),
	}, status, false))
	if state.Terminal() {
		r.view.Apply(view.TaskRemovedEvent("F0", id, true))
	}
}

// get sends a GET request, decodes the response into the last argument, and returns the status code.
func (r *rig) get(path string, into any) int {
	r.t.Helper()
	mux := http.NewServeMux()
	if r.handler == nil {
		mux.Handle("GET "+Path+"{what}", New(r.cfg))
	} else {
		mux.Handle("GET "+Path+"{what}", r.handler)
	}
	rec := httptest.NewRecorder()
	mux.ServeHTTP(rec, httptest.NewRequest(http.MethodGet, Path+path, nil))
	if rec.Code == http.StatusOK {
		if err := json.Unmarshal(rec.Body.Bytes(), into); err != nil {
			r.t.Fatalf("%s: %v: %s", path, err, rec.Body)
		}
	}
	return rec.Code
}

// TestOnlyNewRowsAreSent reads a list, changes one task, and reads the list again, passing the hashes of the known
// rows. Only the changed row must be sent.
func TestOnlyNewRowsAreSent(t *testing.T) {
	r := newRig(t)
	for i := range 5 {
		r.task(fmt.Sprint("t", i), mesos.TaskState_TASK_RUNNING, &mesos.TaskStatus{Timestamp: new(float64(100 + i))}, float64(i))
	}
	var first struct {
		Total, Matched int
		Rows           []struct{ ID, Mark string }
	}
	r.get("tasks?sort=-cpus&limit=3", &first)
	if first.Total != 5 || first.Matched != 5 || len(first.Rows) != 3 || first.Rows[0].ID != "t4" || first.Rows[2].ID != "t2" {
		t.Fatalf("%+v", first)
	}
	r.task("t3", mesos.TaskState_TASK_RUNNING, &mesos.TaskStatus{Timestamp: proto.Float64(200), Healthy: new(false)}, 3)
	var marks []string
	for _, row := range first.Rows {
		marks = append(marks, row.Mark)
	}
	var second struct{ Rows []json.RawMessage }
	r.get("tasks?sort=-cpus&limit=3&have="+strings.Join(marks, "."), &second)
	if len(second.Rows) != 3 || string(second.Rows[0]) != "0" || !strings.Contains(string(second.Rows[1]), `"unhealthy"`) || string(second.Rows[2]) != "2" {
		t.Errorf("%s", second.Rows)
	}
}

func TestListsAreFilteredAndCounted(t *testing.T) {
	r := newRig(t)
	now := new(float64(time.Now().Unix()))
	r.task("shop-1", mesos.TaskState_TASK_RUNNING, &mesos.TaskStatus{Timestamp: now}, 1)
	r.task("shop-2", mesos.TaskState_TASK_STAGING, &mesos.TaskStatus{Timestamp: now}, 1)
	r.task("other", mesos.TaskState_TASK_RUNNING, &mesos.TaskStatus{Timestamp: now}, 1)
	r.task("shop-0", mesos.TaskState_TASK_FAILED, &mesos.TaskStatus{Timestamp: now, Message: new("exit 1")}, 1)
	for query, want := range map[string]string{
		"tasks?search=SHOP&sort=name":     "shop-1 shop-2",
		"tasks?search=node-a&sort=-name":  "shop-2 shop-1 other",
		"tasks?state=staging":             "shop-2",
		"tasks?ended=1":                   "shop-0",
		"tasks?ended=*&sort=name&limit=2": "other shop-0",
		"tasks?sort=name&offset=1":        "shop-1 shop-2",
		"tasks?agent=S1":                  "",
		"nodes?state=silent":              "node-b",
		"frameworks?role=web":             "name of F0",
	} {
		var got struct {
			States map[string]int
			Rows   []struct{ ID, Name, Task string }
		}
		code := r.get(query, &got)
		var names []string
		for _, row := range got.Rows {
			names = append(names, row.Name+row.Task)
		}
		if code != http.StatusOK || strings.Join(names, " ") != want {
			t.Errorf("%s: %d %q, want %q", query, code, names, want)
		}
		if query == "tasks?state=staging" && (got.States["running"] != 2 || got.States["staging"] != 1) {
			t.Errorf("got task counts %v with a state filter, want 2 running and 1 staging", got.States)
		}
	}
	for query, want := range map[string]int{"tasks?sort=colour": 400, "tasks?limit=many": 400, "nothing": 404, "task?framework=F0&id=nobody": 404} {
		if code := r.get(query, nil); code != want {
			t.Errorf("%s: %d, want %d", query, code, want)
		}
	}
}

func TestObservedProblemsAreSortedBySeverity(t *testing.T) {
	r := newRig(t)
	now := new(float64(time.Now().Unix()))
	r.task("bad", mesos.TaskState_TASK_FAILED, &mesos.TaskStatus{Timestamp: now, Message: new("exit 1")}, 1)
	r.task("sick", mesos.TaskState_TASK_RUNNING, &mesos.TaskStatus{Timestamp: now, Healthy: new(false)}, 1)
	s := &problems.Snapshot{Time: time.Now()}
	Observe(r.view, r.cfg.Members(), s)
	var got []string
	for _, p := range problems.Find(s) {
		if p.Subject.Type == "node" || p.Subject.Type == "task" {
			got = append(got, p.Summary)
		}
	}
	if want := []string{"Node node-b is unresponsive", "Task sick is unhealthy", "Task bad failed"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOverviewCountsNodesAndTasks(t *testing.T) {
	r := newRig(t)
	now := new(float64(time.Now().Unix()))
	r.task("sick", mesos.TaskState_TASK_RUNNING, &mesos.TaskStatus{Timestamp: now, Healthy: new(false)}, 1)
	var o overview
	r.get("overview", &o)
	if o.Nodes[silent] != 1 || o.Nodes[up] != 1 || o.Tasks[unhealthy] != 1 || o.Total.CPUs != 16 || o.Leader != "node-a" {
		t.Errorf("%+v", o)
	}
}

func TestBrowseIsFilteredByACLs(t *testing.T) {
	r := newRig(t)
	r.task("t", mesos.TaskState_TASK_RUNNING, &mesos.TaskStatus{}, 1)
	var err error
	if r.cfg.ACLs, err = acl.Parse([]byte(`{"view_roles": [{"principals": {"type": "ANY"}, "roles": {"values": ["web"]}}, {"principals": {"type": "NONE"}, "roles": {"type": "ANY"}}], "view_tasks": [{"principals": {"type": "NONE"}, "users": {"type": "ANY"}}]}`)); err != nil {
		t.Fatal(err)
	}
	var got struct{ Rows []struct{ Name string } }
	if r.get("roles", &got); len(got.Rows) != 1 || got.Rows[0].Name != "web" {
		t.Errorf("%+v", got)
	}
	var tasks listing.List
	if r.get("tasks", &tasks); tasks.Total != 0 {
		t.Errorf("%+v", tasks)
	}
}

// TestLastViewIsServedWithoutLeader checks that without a leader, a reader still sees the nodes and the last view that
// was read.
func TestLastViewIsServedWithoutLeader(t *testing.T) {
	r := newRig(t)
	r.task("t", mesos.TaskState_TASK_RUNNING, &mesos.TaskStatus{}, 1)
	snapshot := r.cfg.Snapshot
	nobody := func(context.Context) (*view.View, error) { return nil, errors.New("nobody leads") }
	now := nobody
	r.cfg.Snapshot = func(ctx context.Context) (*view.View, error) { return now(ctx) }
	r.handler = New(r.cfg)
	var o overview
	if code := r.get("overview", &o); code != http.StatusOK || o.Nodes[silent] != 1 || o.Leader != "" {
		t.Errorf("%d %+v", code, o)
	}
	var tasks listing.List
	if code := r.get("tasks", &tasks); code != http.StatusServiceUnavailable {
		t.Errorf("listing tasks without a cached view: got status %d, want 503", code)
	}
	now = snapshot
	r.get("tasks", &tasks)
	now = nobody
	tasks = listing.List{}
	if code := r.get("tasks", &tasks); code != http.StatusOK || tasks.Total != 1 {
		t.Errorf("%d %+v", code, tasks)
	}
}

// The lists of services and jobs report their own problems, by name.
func TestProblemsOmitBuiltInSchedulers(t *testing.T) {
	r := newRig(t)
	for _, id := range []string{"F0", "F1"} {
		r.view.Apply(view.FrameworkEvent(&master.Response_GetFrameworks_Framework{
			FrameworkInfo: &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: &id}, Principal: new(acl.BuiltInPrincipal)},
			Connected:     new(true), Active: new(true),
		}))
	}
	r.task("web", mesos.TaskState_TASK_FAILED, &mesos.TaskStatus{Timestamp: new(float64(time.Now().Unix()))}, 1)
	s := &problems.Snapshot{Time: time.Now()}
	Observe(r.view, r.cfg.Members(), s)
	if len(s.Frameworks) > 0 || len(s.Tasks) > 0 {
		t.Errorf("got the frameworks %+v and the tasks %+v, want none", s.Frameworks, s.Tasks)
	}
}

func TestSitesAreNamedAndSortedBySeverity(t *testing.T) {
	r := newRig(t)
	r.cfg.Members = func() []Member {
		list := []Member{
			{Peer: "a", Name: "hq-1", Site: "lan-000000000001", Zone: "hq", Alive: true, Role: "leader"},
			{Peer: "b", Name: "hq-2", Site: "lan-000000000001", Zone: "hq", Alive: true},
			{Peer: "c", Name: "till", Site: "lan-000000000002", NAT: true},
			{Peer: "d", Name: "old", Site: ZoneSite + "attic", Zone: "attic", Alive: true},
		}
		for i := range 3000 {
			list = append(list, Member{Peer: fmt.Sprint(i), Name: fmt.Sprint("vm", i), Site: "cloud", Alive: i > 0})
		}
		return list
	}
	var sites struct{ Rows []siteRow }
	r.get("sites", &sites)
	var got []string
	for _, s := range sites.Rows {
		got = append(got, fmt.Sprint(s.Name, " ", s.State, " ", s.Nodes, s.NAT, len(s.Probes)))
	}
	want := []string{"hq up 2 false 2", "till down 1 true 0", "cloud degraded 3000 false 2", "attic up 1 false 1"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	var nodes struct{ Rows []nodeRow }
	r.get("nodes?site=lan-000000000002", &nodes)
	if len(nodes.Rows) != 1 || !nodes.Rows[0].NAT || nodes.Rows[0].SiteName != "till" {
		t.Errorf("got %+v, want the node behind NAT", nodes.Rows)
	}
}

func TestTaskKeepsTheNameOfItsRemovedNode(t *testing.T) {
	r := newRig(t)
	r.task("web", mesos.TaskState_TASK_FAILED, &mesos.TaskStatus{}, 1)
	task := proto.CloneOf(r.view.Task(r.view.Frameworks()[0].GetFrameworkInfo().GetId().GetValue(), "web"))
	task.TaskId.Value, task.AgentId.Value = new("till"), new("lost")
	r.view.Apply(view.RecoveredAgentEvent(&mesos.AgentInfo{Id: task.AgentId, Hostname: new("shop7")}))
	r.view.Apply(view.TaskEvent(task, nil, true))
	r.view.Apply(view.AgentRemovedEvent("lost", nil))
	var got struct {
		Rows  []taskRow
		Hosts map[string]string
	}
	r.get("tasks?ended=*&agent=lost", &got)
	r.get("tasks?former_hosts=1", &got)
	if len(got.Rows) != 1 || got.Rows[0].Node != "shop7" || got.Hosts["lost"] != "shop7" {
		t.Errorf("got %+v, want the name shop7 in both responses", got)
	}
}
