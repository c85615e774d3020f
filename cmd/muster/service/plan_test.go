package service

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestPlanShowsChangedFields(t *testing.T) {
	got, err := execute(t, func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"steps": [{"actions": [{"action": "RestartApplication", "app": "/web"}]}], "changes": [
			{"id": "/new", "after": {}}, {"id": "/old", "before": {}},
			{"id": "/web", "before": {"cpus": 1, "mem": 64, "user": "a", "ports": [{"port": 1}], "args": ["x"]},
				"after": {"cpus": 1, "mem": 128, "env": {"A": "1>2"}, "ports": [{"port": 2}], "args": ["x", "y"]}}]}`)
	}, "id: web", "run", "--dry-run", "-")
	const want = `+ /new (new)
- /old (deleted)
~ /web
    ~ args: ["x"] => ["x","y"]
    + env.A: "1>2"
    ~ mem: 64 => 128
    ~ ports[0].port: 1 => 2
    - user: "a"

1. restart /web
`
	if err != nil || got != want {
		t.Errorf("got %v\n%s", err, got)
	}
}

func TestPlanFailsIfNoNodeCanEverRunAService(t *testing.T) {
	for awaitsNodes, fails := range map[string]bool{"false": true, "true": false} {
		got, err := execute(t, func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, `{"changes": [{"id": "/web", "after": {},
				"obstacle": {"cause": "too large", "remedy": "shrink it", "awaitsNodes": `+awaitsNodes+`}}]}`)
		}, "id: web", "run", "--dry-run", "-")
		if (err != nil) != fails || !strings.Contains(got, "+ /web (new)") {
			t.Errorf("awaitsNodes %s: got %v\n%s", awaitsNodes, err, got)
		}
		if err != nil && !strings.Contains(err.Error(), "/web: the deployment would fail: too large; shrink it") {
			t.Errorf("got %v", err)
		}
	}
}
