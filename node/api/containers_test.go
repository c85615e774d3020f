package api_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/node/agent"
	"muster/node/agent/apicontainer"
	"muster/node/agent/state"
	"muster/node/api"
	"muster/node/api/agentapi"
	"muster/node/api/files"
	"muster/offers/mesos"
	agentv1 "muster/offers/mesos/agent"
	"muster/telemetry/metrics"
)

// namedContainers is a fake container manager. The last element of the container ID selects its response.
type namedContainers struct{ said []string }

func (c *namedContainers) record(verb string, id *mesos.ContainerID, extra ...any) error {
	c.said = append(c.said, fmt.Sprint(append([]any{verb, " ", id.Path()}, extra...)...))
	switch id.GetValue() {
	case "unknown":
		return fmt.Errorf("container %w", apicontainer.ErrUnknown)
	case "bad":
		return fmt.Errorf("%w: no such program", apicontainer.ErrLaunch)
	case "runs":
		return fmt.Errorf("container %w", apicontainer.ErrRunning)
	case "stopped":
		return agent.ErrStopped
	case "broken":
		return errors.New("disk full")
	}
	return nil
}

func (c *namedContainers) LaunchContainer(_ context.Context, call *agentv1.Call_LaunchContainer) (bool, error) {
	return call.GetContainerId().GetValue() == "known", c.record("launch", call.GetContainerId(), " ", call.GetCommand().GetValue())
}

func (c *namedContainers) LaunchSession(_ context.Context, call *agentv1.Call_LaunchContainer) (bool, error) {
	return false, c.record("session", call.GetContainerId())
}

func (c *namedContainers) ContainerID(_ context.Context, id *mesos.ContainerID) (isolate.ID, error) {
	return isolate.ID(id.Path()), c.record("which", id)
}

func (c *namedContainers) WaitContainer(_ context.Context, id *mesos.ContainerID) (*agentv1.Response_WaitContainer, error) {
	return &agentv1.Response_WaitContainer{ExitStatus: proto.Int32(256), Message: new("ended")}, c.record("wait", id)
}

func (c *namedContainers) KillContainer(_ context.Context, id *mesos.ContainerID, signal int) error {
	return c.record("kill", id, " ", signal)
}

func (c *namedContainers) RemoveContainer(_ context.Context, id *mesos.ContainerID) error {
	return c.record("remove", id)
}

func TestCallsAboutContainers(t *testing.T) {
	const nested = `"container_id":{"value":"NAME","parent":{"value":"root"}}`
	const deep = `"container_id":{"value":"x","parent":{"value":"child","parent":{"value":"root"}}}`
	const own = `"container":{"type":"MESOS","linux_info":{"share_cgroups":false}}`
	const cpus = `"resources":[{"name":"cpus","type":"SCALAR","scalar":{"value":1}}]`
	id := func(name string) string { return strings.Replace(nested, "NAME", name, 1) }
	for _, c := range []struct {
		call, payload string
		code          int
		says          string // expected in the response body
		said          string // expected call to the agent
	}{
		{"LAUNCH_NESTED_CONTAINER", id("a") + `,"command":{"value":"ls"}`, 200, "", "launch root.a ls"},
		{"LAUNCH_CONTAINER", id("a") + `,"command":{"value":"ls"}`, 200, "", "launch root.a ls"},
		{"LAUNCH_CONTAINER", `"container_id":{"value":"alone"},` + cpus, 200, "", "launch alone "},
		{"LAUNCH_CONTAINER", id("known"), 202, "", "launch root.known "},
		{"LAUNCH_CONTAINER", id("bad"), 400, "no such program", "launch root.bad "},
		{"LAUNCH_CONTAINER", id("stopped"), 503, "", "launch root.stopped "},
		{"LAUNCH_NESTED_CONTAINER", `"container_id":{"value":"alone"}`, 400, "Expecting 'launch_nested_container.container_id.parent' to be present", ""},
		{"LAUNCH_CONTAINER", id("a.b"), 400, "'launch_container.container_id' is invalid: 'ContainerID.value' 'a.b' contains invalid characters", ""},
		{"LAUNCH_CONTAINER", id("../b"), 400, "contains invalid characters", ""},
		{"LAUNCH_CONTAINER", id(""), 400, "ID must not be empty", ""},
		{"LAUNCH_CONTAINER", id(strings.Repeat("x", 243)), 400, "exceeds the maximum length", ""},
		{"LAUNCH_CONTAINER", `"container_id":{"value":"x","parent":{"value":"a b"}}`, 400, "'ContainerID.parent' is invalid: 'ContainerID.value' 'a b'", ""},
		{"LAUNCH_CONTAINER", deep + "," + cpus, 400, "second level or greater cannot specify resources", ""},
		{"LAUNCH_CONTAINER", deep + `,"limits":{"mem":{"value":64}}`, 400, "second level or greater cannot specify resource limits", ""},
		{"LAUNCH_CONTAINER", deep + "," + own, 400, "cannot set 'share_cgroups' to 'false'", ""},
		{"LAUNCH_CONTAINER", deep, 200, "", "launch root.child.x "},
		{"LAUNCH_CONTAINER", id("a") + "," + own + "," + cpus, 200, "", "launch root.a "},
		{"LAUNCH_CONTAINER", `"container_id":{"value":"alone"},"resources":[{"name":"cpus","type":"SCALAR","scalar":{"value":1},"role":"r"}]`, 400, "'launch_container.resources' must be unreserved", ""},
		{"LAUNCH_CONTAINER", `"container_id":{"value":"alone"},"resources":[{"name":"cpus","type":"SCALAR","scalar":{"value":1},"revocable":{}}]`, 400, "must be non-revocable", ""},
		{"LAUNCH_CONTAINER", `"container_id":{"value":"alone"},"container":{"type":"MESOS","linux_info":{"share_cgroups":true}}`, 400, "without a parent cannot set 'share_cgroups' to 'true'", ""},
		{"LAUNCH_CONTAINER", id("a") + `,"resources":[{"name":"gpus","type":"SCALAR","scalar":{"value":0.5}}]`, 400, "'gpus' resource must be an unsigned integer", ""},
		{"WAIT_NESTED_CONTAINER", id("a"), 200, `{"type":"WAIT_NESTED_CONTAINER","wait_nested_container":{"exit_status":256,"message":"ended"}}`, "wait root.a"},
		{"WAIT_CONTAINER", id("a"), 200, `{"type":"WAIT_CONTAINER","wait_container":{"exit_status":256,"message":"ended"}}`, "wait root.a"},
		{"WAIT_CONTAINER", id("unknown"), 404, "cannot be found", "wait root.unknown"},
		{"WAIT_NESTED_CONTAINER", `"container_id":{"value":"alone"}`, 400, "container_id.parent' to be present", ""},
		{"KILL_NESTED_CONTAINER", id("a"), 200, "", "kill root.a 9"},
		{"KILL_CONTAINER", id("a") + `,"signal":15`, 200, "", "kill root.a 15"},
		{"KILL_CONTAINER", id("a") + `,"signal":0`, 400, "'kill_container.signal' 0 is not a signal", ""},
		{"KILL_CONTAINER", id("unknown"), 404, "cannot be found", "kill root.unknown 9"},
		{"REMOVE_NESTED_CONTAINER", id("a"), 200, "", "remove root.a"},
		{"REMOVE_CONTAINER", id("runs"), 500, "has not terminated yet", "remove root.runs"},
		{"REMOVE_CONTAINER", id("broken"), 500, "disk full", "remove root.broken"},
		{"REMOVE_CONTAINER", `"container_id":{"value":"alone"}`, 200, "", "remove alone"},
	} {
		asked := &namedContainers{}
		h := agentapi.New(api.Config{}, fixedAgent{s: &state.Agent{}, Containers: asked}, fixedMeter{}, files.New(nil, "", nil), metrics.New(), nil)
		body := fmt.Sprintf(`{"type":"%s","%s":{%s}}`, c.call, strings.ToLower(c.call), c.payload)
		for _, path := range []string{"/api/v1", "/slave(1)/api/v1"} {
			asked.said = nil
			rec := do(h, request("POST "+path, body, jsonType))
			if rec.Code != c.code || !strings.Contains(rec.Body.String(), c.says) || c.says == "" && c.code < 300 && rec.Body.Len() > 0 {
				t.Errorf("%s: %d %s, want %d %s", clip(body), rec.Code, clip(rec.Body.String()), c.code, c.says)
			}
			if got := strings.Join(asked.said, "; "); got != c.said {
				t.Errorf("%s: the agent received %q, want %q", clip(body), got, c.said)
			}
			if rec.Header().Get("Content-Length") == "" {
				t.Errorf("%s: the response has no Content-Length header", clip(body))
			}
		}
	}
}

func TestNestedContainersAreListedOnRequest(t *testing.T) {
	root := &mesos.ContainerID{Value: new("alone")}
	s := &state.Agent{Containers: []*state.Container{
		{ID: root, DriverID: "alone", PID: 5},
		{ID: root.Nested("child"), DriverID: "alone.child", PID: 6},
	}}
	h := agentapi.New(api.Config{}, fixedAgent{s: s}, fixedMeter{"alone.child": {}}, files.New(nil, "", nil), metrics.New(), nil)
	for _, c := range []struct{ nested, standalone bool }{{}, {true, false}, {false, true}, {true, true}} {
		body := fmt.Sprintf(`{"type":"GET_CONTAINERS","get_containers":{"show_nested":%v,"show_standalone":%v}}`, c.nested, c.standalone)
		rec := do(h, request("POST /api/v1", body, jsonType))
		var legacy []any
		get(t, h, fmt.Sprintf("/containers?show_nested=%v&show_standalone=%v", c.nested, c.standalone), &legacy)
		n := 0
		for _, shown := range []bool{c.nested, c.standalone} {
			if shown {
				n++
			}
		}
		if rec.Code != http.StatusOK || strings.Contains(rec.Body.String(), `"value":"child"`) != c.nested || strings.Contains(rec.Body.String(), `"executor_pid":5`) != c.standalone {
			t.Errorf("%+v: %s", c, rec.Body)
		}
		if len(legacy) != n {
			t.Errorf("%+v: /containers lists %d containers, want %d", c, len(legacy), n)
		}
		if c.nested && !c.standalone {
			want(t, legacy, "child", 0, "container_id")
			want(t, legacy, "alone", 0, "status", "container_id", "parent", "value")
			want(t, legacy, 0, 0, "statistics", "mem_total_bytes")
		}
	}
}

func TestPodTaskContainersAreNestedInExecutor(t *testing.T) {
	in := agentTask("a", mesos.TaskState_TASK_RUNNING, true, 7)
	in.ContainerID, in.Task.Statuses = "pod.one", nil
	pod := &state.Executor{Info: &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: new("e")}}, ContainerID: "pod", Running: true}
	h := agentapi.New(api.Config{}, fixedAgent{s: &state.Agent{Tasks: []*state.Task{in}, Executors: []*state.Executor{pod}}}, fixedMeter{"pod.one": {}}, files.New(nil, "", nil), metrics.New(), nil)
	for nested, n := range map[string]int{"false": 1, "true": 2} {
		var legacy []any
		get(t, h, "/containers?show_nested="+nested, &legacy)
		rec := do(h, request("POST /api/v1", `{"type":"GET_CONTAINERS","get_containers":{"show_nested":`+nested+`}}`, jsonType))
		shown := strings.Contains(rec.Body.String(), `"container_id":{"value":"one","parent":{"value":"pod"}}`)
		if len(legacy) != n || shown != (n == 2) {
			t.Errorf("show_nested=%s: %v, %s", nested, legacy, rec.Body)
		}
		if n == 2 {
			want(t, legacy, "one", 1, "container_id")
			want(t, legacy, 0, 1, "statistics", "mem_total_bytes")
		}
	}
}
