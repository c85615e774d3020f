package instances

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/api/logreader/logtest"
	"muster/node/api/logsource"
	"muster/node/api/logstream"
	"muster/node/api/nodetable"
)

func execute(t *testing.T, api http.HandlerFunc, args ...string) (string, error) {
	server := httptest.NewServer(api)
	defer server.Close()
	t.Setenv("MUSTER_API", server.URL)
	t.Setenv("MUSTER_CA", "")
	c, out := &cobra.Command{SilenceErrors: true, SilenceUsage: true}, &strings.Builder{}
	c.AddCommand(Commands()...)
	c.SetOut(out)
	c.SetErr(out)
	c.SetArgs(args)
	err := c.ExecuteContext(t.Context())
	return out.String(), err
}

// shopsAPI serves a service with an instance in each shop. shop0 is offline.
// With an empty table, the request for it fails.
func shopsAPI(t *testing.T, shops int, table string, requests *atomic.Int64) http.HandlerFunc {
	var tasks, nodes []string
	files := &logtest.Files{}
	for i := range shops {
		for _, name := range []string{"/stdout", "/stderr"} {
			files.Write(logsource.SandboxPath("", fmt.Sprintf("till.instance-%d._app.1", i))+name, "ok\njam", 1)
		}
		tasks = append(tasks, fmt.Sprintf(`{"id": "till.instance-%d._app.1", "slaveId": "A%[1]d", "host": "h%[1]d"}`, i))
		nodes = append(nodes, fmt.Sprintf(`{"peer": "P%d", "agent_id": "A%[1]d", "name": "shop%[1]d", "alive": %t}`, i, i > 0))
	}
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/health" { // the client probes whenever a response is slow
			requests.Add(1)
		}
		switch path := r.URL.Path; {
		case path == "/v2/apps/till":
			fmt.Fprintf(w, `{"app": {"id": "/till", "tasks": [%s]}}`, strings.Join(tasks, ","))
		case path == "/muster/v1/nodes":
			fmt.Fprintf(w, `{"nodes": [%s]}`, strings.Join(nodes, ","))
		case path == nodetable.Path && table == "":
			http.Error(w, "the table is broken", http.StatusInternalServerError)
		case path == nodetable.Path:
			io.WriteString(w, table)
		case path == logstream.Path:
			files.ServeHTTP(w, r)
		case strings.Contains(path, "/P0/"), r.Method != http.MethodGet:
			t.Errorf("unexpected request for %s", path)
		default:
			io.WriteString(w, `{}`)
		}
	}
}

func TestLogsOfManyShopsSkipOfflineNodes(t *testing.T) {
	const shops = 250 // with two streams each
	var requests atomic.Int64
	got, err := execute(t, shopsAPI(t, shops, "{}", &requests), "logs", "till", "--grep", "jam")
	if strings.Count(got, "  jam\n") != 2*(shops-1) || strings.Contains(got, "ok") || !strings.Contains(got, "h7  jam") {
		t.Errorf("got %.200q", got)
	}
	if !strings.Contains(fmt.Sprint(err), "skipped 1 offline node (shop0)") || requests.Load() > shops/10 {
		t.Errorf("got %v after %d requests", err, requests.Load())
	}
}

func TestDoubtfulSelectionsAreRejected(t *testing.T) {
	for _, c := range []struct{ args, table, want string }{
		{"exec till -- true", `{}`, "use a selector"},
		{"exec till --in-pool a -- true", `{}`, "no instance on a node that matches"},
		{"logs till --in-pool a", `{}`, "no instance on a node that matches"},
		{"exec till --node shop1,typo -- true", `{"rows": [{"agent": "A1"}], "unmatched": ["typo"]}`, "no instance on typo"},
		{"exec till --node shop1 -- true", "", "the table is broken"},
		{"exec till --in-site= -- true", `{}`, "give a value"},
		{"exec till --all --health healthy -- true", `{}`, "cannot be combined"},
		{"exec till --all -i -- true", `{}`, "single instance"},
		{"exec till --all --parallel 0 -- true", `{}`, "1 or more"},
		{"exec till ls --all", `{}`, "then --"},
	} {
		_, err := execute(t, shopsAPI(t, 3, c.table, new(atomic.Int64)), strings.Fields(c.args)...)
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.args, err, c.want)
		}
	}
}

func TestOfflineNodeWithoutATaskFailsLogsOnlyIfSelected(t *testing.T) {
	const table = `{"rows": [{"agent": "A9", "name": "shop9", "state": "unreachable"}]}`
	for args, fails := range map[string]bool{"logs till": false, "logs till --node shop9": true} {
		got, err := execute(t, shopsAPI(t, 0, table, new(atomic.Int64)), strings.Fields(args)...)
		if (err != nil) != fails || !strings.Contains(fmt.Sprint(got, err), "skipped 1 offline node (shop9)") {
			t.Errorf("%s: got %q, %v", args, got, err)
		}
	}
}

func TestNodeSelectorAcceptsHostNames(t *testing.T) {
	shops := shopsAPI(t, 3, `{"rows": [{"agent": "A1", "name": "shop1"}]}`, new(atomic.Int64))
	api := func(w http.ResponseWriter, r *http.Request) {
		switch name := r.URL.Query().Get("name"); {
		case r.URL.Path == "/muster/v1/nodes":
			io.WriteString(w, `{"nodes": [{"peer": "P1", "agent_id": "A1", "name": "shop1", "hostname": "h1"}]}`)
		case r.URL.Path == nodetable.Path && name != "shop1":
			fmt.Fprintf(w, `{"unmatched": [%q]}`, name)
		default:
			shops(w, r)
		}
	}
	if got, err := execute(t, api, "logs", "till", "--node", "h1"); err != nil || got != "shop1  ok\nshop1  ok\nshop1  jam\nshop1  jam\n" {
		t.Errorf("got %q, %v", got, err)
	}
}
