package api_test

import (
	"errors"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"muster/node/agent/state"
	"muster/node/api"
	"muster/node/api/agentapi"
	"muster/node/api/files"
	"muster/telemetry/metrics"
)

// TestRequestsFromTasksAreRejected checks that tasks are rejected even when authentication is disabled, except for an
// executor's own calls.
func TestRequestsFromTasksAreRejected(t *testing.T) {
	const below = `{"type":"WAIT_NESTED_CONTAINER","wait_nested_container":{"container_id":{"value":"a","parent":{"value":"root"}}}}`
	const elsewhere = `{"type":"WAIT_NESTED_CONTAINER","wait_nested_container":{"container_id":{"value":"a","parent":{"value":"other"}}}}`
	const message = `{"type":"MESSAGE","executor_id":{"value":"e"},"framework_id":{"value":"f"},"message":{"data":"eA=="}}`
	for _, c := range []struct {
		container string
		err       error
		line      string
		body      string
		code      int
		text      string
	}{
		{"", nil, "GET /state", "", 200, ""},
		{"", nil, "POST /api/v1", below, 200, ""},
		{"", nil, "POST /api/v1/executor", message, 202, ""},
		{"task", nil, "GET /health", "", 200, ""},
		{"task", nil, "GET /state", "", 403, "this call comes from container task"},
		{"task", nil, "POST /api/v1", below, 403, "allow_calls_of_tasks"},
		{"task", nil, "POST /slave(1)/api/v1", below, 403, "secrets"},
		{"task", nil, "POST /api/v1/executor", message, 403, "not that of executor 'e'"},
		{"root", nil, "GET /state", "", 200, `"frameworks"`}, // an executor may read its own agent's state
		{"root", nil, "GET /muster/v1/output", "", 403, "credentials"},
		{"task", nil, "GET /version", "", 200, ""},
		{"root", nil, "POST /api/v1", below, 200, ""},
		{"root", nil, "POST /api/v1", elsewhere, 403, "not nested"},
		{"root", nil, "POST /api/v1/executor", message, 202, ""},
		{"root", nil, "POST /api/v1/executor", strings.Replace(message, `"e"`, `"other"`, 1), 403, "not that of executor 'other'"},
		{"", errors.New("gone"), "GET /state", "", 503, "whether the caller is a task: gone"},
		{"", errors.New("gone"), "POST /api/v1/executor", message, 503, "gone"},
	} {
		asked := 0
		inside := func(client, server netip.AddrPort) (string, error) {
			asked++
			if client.Port() != 40000 || server.Port() != 5051 {
				t.Errorf("looked up the wrong connection: %v to %v", client, server)
			}
			return c.container, c.err
		}
		h := agentapi.New(api.Config{RejectTasks: true}, fixedAgent{s: &state.Agent{}, Containers: &namedContainers{}, Executors: &calledExecutors{}},
			fixedMeter{}, files.New(nil, "", nil), metrics.New(), nil)
		r := request(c.line, c.body)
		if c.body != "" {
			r = request(c.line, c.body, jsonType)
		}
		r = r.WithContext(api.WithCaller(r.Context(), api.AddressedConn{}, inside))
		for range 2 {
			r.Body = http.NoBody
			if c.body != "" {
				r.Body = request(c.line, c.body).Body
			}
			if rec := do(h, r); rec.Code != c.code || !strings.Contains(rec.Body.String(), c.text) {
				t.Errorf("%s from %q: %d %s, want %d %s", c.line, c.container, rec.Code, clip(rec.Body.String()), c.code, c.text)
			} else if last := rec.Header().Get("Connection") == "close"; last != (c.err != nil) {
				t.Errorf("%s with lookup error %v: connection closed = %t, want %t", c.line, c.err, last, !last)
			}
		}
		if asked != 1 {
			t.Errorf("%s: the connection's owner was looked up %d times, want 1", c.line, asked)
		}
	}
}
