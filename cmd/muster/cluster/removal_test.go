package cluster

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"
)

func TestRemovalsWarnBeforeTheyChangeAnything(t *testing.T) {
	const (
		stranded = `{"name": "a", "stranded": ["shop1"]}`
		lastAPI  = `{"name": "a", "last_api": true, "confined_by_demotion": true}`
	)
	for _, test := range []struct {
		command        func() *cobra.Command
		args, effects  string
		script, change bool
		warning        string
	}{
		{command: leaveCommand, effects: stranded, warning: "shop1"},
		{command: leaveCommand, effects: stranded, script: true, change: true, warning: "shop1"},
		{command: leaveCommand, effects: `{"last_relay": true}`, warning: "last relay"},
		{command: leaveCommand, args: "--yes", effects: `{}`, change: true},
		{command: leaveCommand, effects: `{}`},
		{command: leaveCommand, args: "--yes", change: true}, // the preview is not found
		{command: nodeRemoveCommand, args: "a", effects: stranded, warning: "muster join TOKEN"},
		{command: nodeRemoveCommand, args: "a --yes", effects: lastAPI, change: true, warning: "cannot reach the API"},
		{command: nodeDemoteCommand, args: "a", effects: lastAPI, warning: "cannot reach the API"},
		{command: nodeDemoteCommand, args: "a", effects: stranded, change: true},
	} {
		var changed atomic.Bool
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method != http.MethodGet && strings.HasPrefix(r.URL.Path, "/muster/"):
				changed.Store(true)
				http.Error(w, "the test ends here", http.StatusBadRequest)
			case r.URL.Path == membersPath:
				fmt.Fprint(w, `[{"peer": "a", "name": "a"}]`)
			case r.URL.Path == "/muster/v1/nodes":
				fmt.Fprint(w, `{"nodes": [{"peer": "a", "name": "a", "self": true}]}`)
			case r.URL.Path == membersPath+"/a/removal" && test.effects != "":
				fmt.Fprint(w, test.effects)
			case r.URL.Path == membersPath+"/a/removal":
				http.NotFound(w, r)
			default:
				fmt.Fprint(w, `{}`)
			}
		}))
		var stderr strings.Builder
		c := test.command()
		c.SetIn(strings.NewReader("n\n"))
		if test.script {
			c.SetIn(os.Stdin)
		}
		c.SetOut(io.Discard)
		c.SetErr(&stderr)
		c.SetArgs(append(strings.Fields(test.args), "--ca=", "--api", server.URL))
		err := c.ExecuteContext(t.Context())
		server.Close()
		warned := strings.Contains(stderr.String(), "warning")
		if changed.Load() != test.change || warned != (test.warning != "") || !strings.Contains(stderr.String(), test.warning) {
			t.Errorf("%s %+v: changed is %v, with the error %v and the output %q", c.Name(), test, changed.Load(), err, &stderr)
		}
	}
}
