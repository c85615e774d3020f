package complete

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// cluster is a fake node of a small cluster.
func cluster(t *testing.T) string {
	answers := map[master.Call_Type]string{
		master.Call_GET_TASKS: `{"get_tasks":{"tasks":[{"name":"web","task_id":{"value":"web.1"},"framework_id":{"value":"F"},"agent_id":{"value":"S"},"state":"TASK_RUNNING"},
			{"name":"db","task_id":{"value":"db.1"},"framework_id":{"value":"F"},"agent_id":{"value":"S"},"state":"TASK_KILLED"}]}}`,
		master.Call_GET_FRAMEWORKS: `{"get_frameworks":{"frameworks":[{"framework_info":{"user":"u","name":"shop","id":{"value":"F-0001"}},"active":true,"connected":true,"recovered":false}]}}`,
		master.Call_GET_ROLES:      `{"get_roles":{"roles":[{"name":"dev","weight":1},{"name":"prod","weight":1}]}}`,
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Path == "/muster/v1/nodes" {
			_, _ = io.WriteString(w, `{"nodes":[{"name":"n1","hostname":"h1","peer":"P1"},{"name":"twin","hostname":"h2","peer":"P2"},{"name":"twin","hostname":"h3","peer":"P3"}]}`)
			return
		}
		var call master.Call
		if body, err := io.ReadAll(r.Body); err != nil || mesos.Unmarshal(body, &call) != nil {
			t.Errorf("%s: %v", r.URL, err)
		}
		_, _ = io.WriteString(w, answers[call.GetType()])
	}))
	t.Cleanup(s.Close)
	return strings.TrimPrefix(s.URL, "http://")
}

func TestCompletionSuggestsClusterObjects(t *testing.T) {
	live, gone := cluster(t), httptest.NewServer(nil)
	gone.Close()
	nothing := func(*cobra.Command, *client.Client, []string) error { return nil }
	for _, c := range []struct {
		use, args, want string
	}{
		{"stop TASK…", "", "web.1\tweb RUNNING"}, {"stop TASK…", "web.1 ", "web.1\tweb RUNNING"}, {"stop TASK…", "d", ""},
		{"drain NODE", "", "n1\ton h1 P2\ttwin on h2 P3\ttwin on h3"}, {"drain NODE", "n1 ", ""},
		{"reserve NODE ROLE RESOURCES", "n1 p", "prod"}, {"reserve NODE ROLE RESOURCES", "n1 prod ", ""},
		{"exec [-i] TASK -- CMD [ARG…]", "web.1 ", ""}, {"schedule [MACHINE...]", "h1 n", "n1\ton h1"},
		{"show FRAMEWORK", "", "F-0001\tshop"}, {"list", "--role d", "dev"}, {"list", "", ""},
	} {
		for _, api := range []string{live, strings.TrimPrefix(gone.URL, "http://")} {
			root := &cobra.Command{Use: "muster"}
			root.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp)
			one := cli.Command(c.use, "", cobra.ArbitraryArgs, nothing)
			one.Flags().String("role", "", "")
			root.AddCommand(one)
			Add(root)
			var out, reported bytes.Buffer
			root.SetOut(&out)
			root.SetErr(&reported)
			root.SetArgs(append([]string{cobra.ShellCompRequestCmd, one.Name(), "--api", api}, strings.Split(c.args, " ")...))
			if err := root.ExecuteContext(t.Context()); err != nil {
				t.Fatal(err)
			}
			want := c.want
			if api != live {
				want = ""
			}
			got := strings.ReplaceAll(strings.TrimSuffix(strings.TrimSuffix(out.String(), ":4\n"), "\n"), "\n", " ")
			if got != want || strings.Contains(reported.String(), "rror") {
				t.Errorf("completion of %s with arguments %q = %q, want %q; messages: %s",
					c.use, c.args, got, want, reported.String())
			}
		}
	}
}
