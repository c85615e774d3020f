package api_test

import (
	"fmt"
	"strings"
	"testing"

	"muster/node/agent/state"
	"muster/node/api"
	"muster/node/api/agentapi"
	"muster/node/api/files"
	"muster/offers/mesos"
	"muster/telemetry/metrics"
)

// TestExecutorsManageOnlyNestedContainers makes calls as an executor that runs in the container "root". The executor
// may manage only containers nested in "root".
func TestExecutorsManageOnlyNestedContainers(t *testing.T) {
	const below = `"container_id":{"value":"a","parent":{"value":"root"}}`
	const deep = `"container_id":{"value":"x","parent":{"value":"a","parent":{"value":"root"}}}`
	const own = `"container_id":{"value":"root"}`
	const others = `"container_id":{"value":"root","parent":{"value":"other"}}`
	for _, c := range []struct {
		call, payload, token string
		code                 int
		said                 string
	}{
		{"LAUNCH_NESTED_CONTAINER", below, "key", 200, "launch root.a "},
		{"LAUNCH_CONTAINER", deep, "key", 200, "launch root.a.x "},
		{"WAIT_NESTED_CONTAINER", below, "key", 200, "wait root.a"},
		{"KILL_NESTED_CONTAINER", below, "key", 200, "kill root.a 9"},
		{"REMOVE_NESTED_CONTAINER", below, "key", 200, "remove root.a"},
		{"LAUNCH_CONTAINER", own, "key", 403, ""},
		{"LAUNCH_CONTAINER", others, "key", 403, ""},
		{"WAIT_CONTAINER", others, "key", 403, ""},
		{"KILL_CONTAINER", own, "key", 403, ""},
		{"REMOVE_CONTAINER", others, "key", 403, ""},
		{"GET_STATE", "", "key", 403, ""},
		{"LAUNCH_CONTAINER", below + `,"command":{"user":"nobody"}`, "key", 200, "launch root.a "},
		{"LAUNCH_CONTAINER", below + `,"command":{"user":"root"}`, "key", 403, ""},
		{"LAUNCH_NESTED_CONTAINER_SESSION", below + `,"command":{"user":"root"}`, "key", 403, ""},
		{"LAUNCH_CONTAINER", below + `,"container":{"type":"MESOS","linux_info":{"effective_capabilities":{"capabilities":["SETUID"]}}}`, "key", 403, ""},
		{"KILL_CONTAINER", below, "lock", 401, ""},
	} {
		asked := &namedContainers{}
		executor := &state.Executor{ContainerID: "root", Info: &mesos.ExecutorInfo{}, Framework: &mesos.FrameworkInfo{User: new("nobody")}}
		h := agentapi.New(api.Config{Auth: refuseAll{}, Attacher: &wrote{}}, fixedAgent{s: &state.Agent{Executors: []*state.Executor{executor}}, Containers: asked, Executors: &calledExecutors{}},
			fixedMeter{}, files.New(nil, "", nil), metrics.New(), nil)
		r := request("POST /slave(1)/api/v1", fmt.Sprintf(`{"type":"%s","%s":{%s}}`, c.call, strings.ToLower(c.call), c.payload), jsonType)
		r.Header.Set("Authorization", "Bearer "+c.token)
		rec := do(h, r)
		if got := strings.Join(asked.said, "; "); rec.Code != c.code || got != c.said {
			t.Errorf("%s of %s: got %d %s, want %d; the agent received %q, want %q", c.call, c.payload, rec.Code, clip(rec.Body.String()), c.code, got, c.said)
		}
	}
}
