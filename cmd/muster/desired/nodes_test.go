package desired

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	"muster/node/fleet/profile"
	"muster/node/fleet/reachapi"
)

// applyToFleet applies and prunes files, and declines every question. It returns the changes and the output.
func applyToFleet(t *testing.T, files tree) (writes, output string) {
	cluster := map[string]string{
		reachapi.MembersPath: `[{"peer":"A","name":"a","pool":"shops","labels":{"x":"1"},"predecessors":["OLD"]},
			{"peer":"B","name":"b","pool":"shops","labels":{"x":"2"}}, {"peer":"C","name":"twin"}, {"peer":"D","name":"twin"},
			{"peer":"T","name":"spot","labels":{"x":"3"},"temporary":true}]`,
		reachapi.Path: `{"reach":[{"kind":"profile","name":"p","lost":["b"]}]}`,
		profile.ProfilesPath: `[{"name":"p","selector":{"pools":["shops"]},"values":{"host_path_volumes":"/srv,/mnt"}},
			{"name":"cluster-name","values":{"advertise_name":"muster.test"}}]`,
		"/v1/jobs":        `[]`,
		"/v2/info":        responses["/v2/info"],
		"/v2/apps":        `{"apps":[{"id":"/web"}]}`,
		"/v2/apps/web":    `{"app":{"id":"/web","assessment":{},"tasks":[],"upgradeStrategy":{},"canaryStatus":{"promotable":true}}}`,
		"/v2/deployments": `[{"id":"d","affectedApps":["/web"],"currentActions":[{"app":"/web","canary":true}]}]`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		if r.Method != http.MethodGet && r.URL.Path != reachapi.Path && !r.URL.Query().Has("dryRun") {
			writes += fmt.Sprintf("%s %s %s;", r.Method, path.Base(r.URL.Path), body)
		}
		io.WriteString(w, cluster[r.URL.Path])
	}))
	var out strings.Builder
	c := applyCommand(nil)
	c.SilenceUsage, c.SilenceErrors = true, true
	c.SetIn(strings.NewReader("n\n"))
	c.SetOut(&out)
	c.SetErr(&out)
	c.SetArgs([]string{"--prune", "--ca=", "--api", server.URL, writeTree(t, files)})
	err := c.ExecuteContext(t.Context())
	server.Close()
	return writes, fmt.Sprint(out.String(), err)
}

func TestNodeFiles(t *testing.T) {
	for _, c := range []struct{ file, writes, want string }{
		{"[{name: a, labels: {x: 1}}, {name: b}]", "", "no differences"},
		{"[{name: a, labels: {y: no}}, {name: b}]", `PATCH A {"labels":{"y":"no"}};PATCH A {"remove_labels":["x"]};`, "<nil>"},
		{"[{name: OLD, pool: hq}, {name: b}]", `PATCH A {"pool":"hq"};`, "<nil>"},
		{"[{name: a}, {name: b}, {name: new, pool: hq}]", "", "not members: new"},
		{"{name: a}", "", "b is in no file, but is kept"},
		{"{name: b, labels: {}}", `PATCH B {};PATCH B {"remove_labels":["x"]};`, "<nil>"},
		{"{name: twin, pool: hq}", "", "several nodes"},
		{"[{name: a}, {name: A}]", "", "already defined"},
		{"{name: new, pool: all}", "", "invalid pool"},
		{"{name: a, labels: }", "", "expected map"},
	} {
		if writes, out := applyToFleet(t, tree{"nodes/n.yaml": c.file}); writes != c.writes || !strings.Contains(out, c.want) {
			t.Errorf("%s: got %q and %q, want %q and %q", c.file, writes, out, c.writes, c.want)
		}
	}
}

func TestLabelsOutlastUnfinishedDeployments(t *testing.T) {
	writes, out := applyToFleet(t, tree{"nodes/n.yaml": "{name: a, labels: {}}", "services/web.yaml": "id: /web"})
	if strings.Contains(writes, "remove_labels") || !strings.Contains(out, "no label was removed") {
		t.Errorf("got %q and %q, want no removal", writes, out)
	}
}
