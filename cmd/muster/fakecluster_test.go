package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// fakeCluster has one object of each kind. It counts the requests that would change something, and rejects them.
type fakeCluster struct{ writes atomic.Int32 }

const (
	fakeApp = `{"id": "/web", "instances": 2, "tasksRunning": 2, "constraints": [["hostname", "IS", "h1"]],
		"tasks": [{"slaveId": "S1"}]}`
	fakeComposeApp = `{"id": "/shop/front", "instances": 1, "tasksRunning": 1, "tasks": [{"slaveId": "S1", "keepsFiles": true}],
		"labels": {"muster.compose.project": "shop", "muster.compose.service": "front"}}`
	fakeItems = `{"items": [{"name": "/token", "versions": [{}, {}]}]}`
)

var fakeRoutes = map[string]string{
	"/muster/v1/configs": fakeItems,
	"/muster/v1/secrets": fakeItems,
	"/muster/v1/csi":     `{"volumes": [{"name": "disk", "plugin": "nfs"}]}`,
	"/muster/v1/members": `[{"peer": "P1", "name": "n1", "agent_id": "S1"}]`,
	"/muster/v1/nodes":   `{"nodes": [{"peer": "P1", "name": "n1", "hostname": "h1", "agent_id": "S1", "self": true}]}`,
	"/muster/v1/users":   `[{"name": "ann"}]`,
	"/muster/v1/groups":  `[]`,
	"/muster/v1/sso":     `[]`,
	"/v2/pods":           `[]`,
	"/muster/v1/volumes": `{"nodes": [{"node": "n1", "volumes": [{"kind": "group", "owner": "/shop", "id": "uploads"}]}]}`,

	"/muster/v1/images/pushed":        `[]`,
	"/muster/v1/images":               `{"nodes": [{"node": "n1", "images": [{}]}]}`,
	"/muster/v1/images/pushed/expire": `{"removed": ["shop/web:1"]}`,
	"/muster/v1/rollouts":             `[]`,
	"/muster/v1/rollouts/reboot":      `{"nodes": [{"name": "n1"}]}`,

	"/v1/jobs":        `[{"id": "report"}]`,
	"/v1/jobs/report": `{"id": "report", "activeRuns": [{"id": "r1"}]}`,
	"/v2/apps":        `{"apps": [` + fakeApp + `]}`,
	"/v2/apps/web":    `{"app": ` + fakeApp + `}`,
	"/v2/deployments": `[]`,
	"/v2/volumes":     `{"volumes": [{"serviceId": "/web", "instanceId": "web.1", "index": 0, "state": "in use"}]}`,
}

var fakeCalls = map[master.Call_Type]string{
	master.Call_GET_AGENTS: `{"get_agents": {"agents": [
		{"agent_info": {"id": {"value": "S1"}, "hostname": "h1"}, "active": true, "version": "1", "total_resources": [
			{"name": "disk", "type": "SCALAR", "scalar": {"value": 1}, "reservations": [{"type": "DYNAMIC", "role": "db"}],
				"disk": {"persistence": {"id": "v1"}, "volume": {"container_path": "data", "mode": "RW"}}}]},
		{"agent_info": {"id": {"value": "S2"}, "hostname": "h2"}, "active": true, "version": "1"}]}}`,
	master.Call_GET_FRAMEWORKS: `{"get_frameworks": {"frameworks": [
		{"framework_info": {"user": "u", "name": "spark", "id": {"value": "F1"}}, "active": true, "connected": true, "recovered": false}]}}`,
	master.Call_GET_TASKS: `{"get_tasks": {"tasks": [{"name": "driver", "task_id": {"value": "t1"}, "framework_id": {"value": "F1"},
		"agent_id": {"value": "S1"}, "state": "TASK_RUNNING"}]}}`,
}

// newFakeCluster starts a cluster, and makes it the one that commands call.
func newFakeCluster(t *testing.T) *fakeCluster {
	isolateFromUser(t)
	f := &fakeCluster{}
	server := httptest.NewServer(f)
	t.Cleanup(server.Close)
	t.Setenv("MUSTER_API", server.Listener.Addr().String())
	return f
}

// isolateFromUser hides the contexts and credentials of the user who runs the test.
func isolateFromUser(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for _, name := range []string{"MUSTER_CA", "MUSTER_CONTEXT", "MUSTER_TOKEN"} {
		t.Setenv(name, "")
	}
}

func (f *fakeCluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	response := fakeRoutes[r.URL.Path]
	isRead := r.Method == http.MethodGet || r.URL.Query().Get("dryRun") == "true"
	if r.URL.Path == "/api/v1" {
		var call master.Call
		body, err := io.ReadAll(r.Body)
		isRead = err == nil && mesos.Unmarshal(body, &call) == nil && strings.HasPrefix(call.GetType().String(), "GET_")
		response = fakeCalls[call.GetType()]
	}
	if r.URL.Path == "/v2/apps" && r.URL.Query().Get("id") == "/shop/" {
		response = `{"apps": [` + fakeComposeApp + `]}`
	}
	if r.URL.Path == "/v2/apps" && r.Method == http.MethodPut {
		response = `{"changes": [{"id": "/store/mail", "before": {}}]}`
	}

	if !isRead {
		f.writes.Add(1)
		http.Error(w, "the test ends here", http.StatusBadRequest)
		return
	}
	if response == "" {
		response = "{}"
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, response)
}
