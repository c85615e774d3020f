package cluster

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/client"
)

func TestStatusListsNodesWhenProblemsAreUnavailable(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/muster/v1/nodes" {
			http.Error(w, "overloaded", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprint(w, `{"leader": "p", "nodes": [{"peer": "p", "name": "shop1", "alive": true}]}`)
	}))
	defer s.Close()
	nodes, err := client.New(client.Config{Address: s.URL})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	c := statusCommand()
	c.SetContext(t.Context())
	c.SetOut(&out)
	err = showStatus(c, nodes)
	got := out.String()
	if err != nil || !strings.Contains(got, "shop1") || !strings.Contains(got, "overloaded") ||
		strings.Contains(got, "No problems") {
		t.Errorf("got %q and %v, want the node and the failed check", got, err)
	}
}
