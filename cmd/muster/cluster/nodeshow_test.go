package cluster

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// runAgainst runs a command against fixed responses by method and path. It returns its output and the
// requested changes.
func runAgainst(t *testing.T, c *cobra.Command, responses map[string]string, args ...string) (string, int, error) {
	changes := make(chan struct{}, 10)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPatch {
			changes <- struct{}{}
		}
		if body, ok := responses[r.Method+" "+r.URL.Path]; ok {
			fmt.Fprint(w, body)
		} else {
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	var out strings.Builder
	c.SetOut(&out)
	c.SetErr(&out)
	c.SetArgs(append(args, "--ca="))
	t.Setenv("MUSTER_API", server.URL)
	err := c.ExecuteContext(t.Context())
	return out.String(), len(changes), err
}

func TestNodeShowPrintsLoadAndHistoryIfAvailable(t *testing.T) {
	responses := map[string]string{"GET " + membersPath: `[{"name":"shop","peer":"p"}]`, "GET /muster/v1/settings": "{}"}
	responses["GET /muster/v1/usage"] = "{}"
	if out, _, err := runAgainst(t, nodeShowCommand(), responses, "shop"); err != nil || !strings.Contains(out, "node's history") {
		t.Errorf("without a history: got %q, %v", out, err)
	}
	responses["GET /muster/v1/usage"] = `{"machine":{"cpus":2,"cpus_used":1.9,"mem_bytes":2048,"mem_used_bytes":1024}}`
	responses["GET /muster/v1/node-history"] = `{"events":[{"kind":"upgraded","version":"0.6.0"},
		{"kind":"offline","time":"2026-01-01T00:00:00Z","until":"2026-01-01T02:05:00Z"}]}`
	out, _, err := runAgainst(t, nodeShowCommand(), responses, "shop")
	for _, want := range []string{"1.90 of 2 CPUs, 1.0 KiB of 2.0 KiB", "version changed to 0.6.0", "offline for 2h5m"} {
		if err != nil || !strings.Contains(out, want) {
			t.Errorf("got %q, %v; want %q", out, err, want)
		}
	}
}

func TestNodeSetAsksBeforeItStopsInstances(t *testing.T) {
	const stops = `{"reach":[{"kind":"service","name":"/retail/till","lost":["shop"]}]}`
	for _, test := range []struct {
		reach, answer, flag string
		changes             int
	}{
		{stops, "n\n", "--yes=false", 0},
		{stops, "y\n", "--yes=false", 1},
		{stops, "", "--yes", 1},
		{`{"reach":[{"kind":"pool","name":"default","lost":["shop"]}]}`, "", "--yes=false", 1},
	} {
		c := nodeSetCommand()
		c.SetIn(strings.NewReader(test.answer))
		out, changes, _ := runAgainst(t, c, map[string]string{
			"GET " + membersPath: `[{"name":"shop","peer":"p"}]`, "POST /muster/v1/reach": test.reach,
			"PATCH " + membersPath + "/shop": "{}",
		}, "shop", "--pool", "shops", test.flag)
		if changes != test.changes || strings.Contains(out, "stops /retail/till on 1 node (shop)") != (test.reach == stops) {
			t.Errorf("%+v: got %d changes and %q", test, changes, out)
		}
	}
}
