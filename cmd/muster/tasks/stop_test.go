package tasks

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"

	"muster/cmd/muster/resolve"
	"muster/cmd/muster/taskclient"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

func TestStopReportsTheStoppedTaskWhenItsIDIsReused(t *testing.T) {
	task := func(state mesos.TaskState, container string, at float64) *mesos.Task {
		status := &mesos.TaskStatus{
			Timestamp: &at, ContainerStatus: &mesos.ContainerStatus{ContainerId: &mesos.ContainerID{Value: &container}},
		}
		return &mesos.Task{TaskId: &mesos.TaskID{Value: new("t")}, State: &state, Statuses: []*mesos.TaskStatus{status}}
	}
	finished, neverStarted := task(mesos.TaskState_TASK_FINISHED, "c1", 1), task(mesos.TaskState_TASK_FAILED, "", 2)
	running, killed := task(mesos.TaskState_TASK_RUNNING, "c2", 3), task(mesos.TaskState_TASK_KILLED, "c2", 4)
	staging, later := task(mesos.TaskState_TASK_STAGING, "", 0), task(mesos.TaskState_TASK_FAILED, "c3", 5)
	for name, c := range map[string]struct {
		container string
		list      []*mesos.Task
		want      *mesos.Task
	}{
		"still running":         {"c2", []*mesos.Task{finished, neverStarted, running}, nil},
		"killed":                {"c2", []*mesos.Task{finished, neverStarted, killed}, killed},
		"launched again":        {"c2", []*mesos.Task{finished, killed, later, staging}, killed},
		"still staging":         {"", []*mesos.Task{finished, neverStarted, staging}, nil},
		"killed before running": {"", []*mesos.Task{finished, killed, neverStarted, staging}, killed},
	} {
		s := &stopped{Task: "t", container: c.container, earlier: 2}
		if got := s.outcome(c.list); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
	all := &master.Response_GetTasks{CompletedTasks: []*mesos.Task{finished, killed, neverStarted}}
	if got, err := taskclient.PickSelected(all, &resolve.Selection{}, "", "t"); got != killed {
		t.Errorf("PickSelected: got %v, %v, want the latest task", got, err)
	}
}

func TestFrameworkNamesAreUnique(t *testing.T) {
	var all master.Response_GetFrameworks
	for id, name := range map[string]string{"a": "marathon", "leader-00000001": "spark", "leader-00000002": "spark"} {
		info := &mesos.FrameworkInfo{Id: &mesos.FrameworkID{Value: &id}, Name: &name}
		all.Frameworks = append(all.Frameworks, &master.Response_GetFrameworks_Framework{FrameworkInfo: info})
	}
	want := map[string]string{"a": "marathon", "leader-00000001": "spark (00000001)", "leader-00000002": "spark (00000002)"}
	if got := frameworkNames(&all); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestDeployerStopsAnInstanceThroughItsService(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v2/tasks/delete" {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer server.Close()
	nodes, err := client.New(client.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	for _, ofService := range []bool{true, false} {
		if err := (&stopped{ofService: ofService}).requestKill(t.Context(), nodes); (err == nil) != ofService {
			t.Errorf("task of a service: %v: got %v", ofService, err)
		}
	}
}
