package tasks

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/client"
)

func TestHintHasTheReasonOfTheCluster(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.String() != "/muster/v1/explain?framework=F1" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprint(w, `{"roles":[{"findings":[{"agents":3,"detail":"declined"},{"detail":"it is too large"}]}]}`)
	}))
	defer server.Close()
	nodes, err := client.New(client.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	r := &run{nodes: nodes, id: "F1", session: new(client.Session), requested: true, waiting: []string{"a"}}
	if got := r.whyWaiting(t.Context()); !strings.HasSuffix(got, ", but it is too large") {
		t.Errorf("got %q", got)
	}
}
