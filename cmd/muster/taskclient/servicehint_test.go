package taskclient

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/client"
)

func TestExecOnAServiceNameGivesAHint(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id := strings.TrimPrefix(r.URL.Path, "/v2/apps")
		counts, ok := map[string][2]int{"/off": {0, 0}, "/failing": {2, 0}, "/shop/web": {2, 2}}[id]
		if !ok {
			http.NotFound(w, r)
			return
		}
		fmt.Fprintf(w, `{"app": {"id": %q, "instances": %d, "tasksRunning": %d}}`, id, counts[0], counts[1])
	}))
	defer server.Close()
	nodes, err := client.New(client.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	ambiguous := errors.New("2 tasks have this name")
	for _, c := range []struct {
		name string
		err  error
		want string
	}{
		{"off", errNoTask, "`muster service scale /off 1`"},
		{"failing", ambiguous, "service /failing has no running instance"},
		{"shop/web", errNoTask, "/shop/web is a service, not a task"},
		{"shop/web", ambiguous, ambiguous.Error()},
		{"no such?name", ambiguous, ambiguous.Error()},
	} {
		if got := explainServiceName(t.Context(), nodes, c.name, c.err); !strings.Contains(got.Error(), c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
