package service

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestShowPrintsImageAndCommand(t *testing.T) {
	const image = `"container": {"type": "DOCKER", "docker": {"image": "nginx:1"}}`
	for fields, want := range map[string]string{
		image + `, "cmd": "serve"`: "image nginx:1 command serve",
		image:                      "image nginx:1",
		`"args": ["sleep", "1"]`:   "command sleep 1",
		`"pod": {"containers": [{"name": "a", "image": {"id": "redis"}}, {"name": "b"}]}`: "container a (image redis) container b",
	} {
		out, err := execute(t, func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"app": {"id": "/web", "tasks": [], %s}}`, fields)
		}, "", "show", "web")
		if err != nil || !strings.HasPrefix(strings.Join(strings.Fields(out), " "), "service /web "+want+" state ") {
			t.Errorf("%s: got %v, want the rows %q:\n%s", fields, err, want, out)
		}
	}
}
