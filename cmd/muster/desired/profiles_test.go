package desired

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/fleet/profile"
)

func TestDiffNamesAffectedNodes(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPut && r.URL.Query().Has("dryRun"):
			var p profile.Profile
			err := json.NewDecoder(r.Body).Decode(&p)
			if err = errors.Join(err, json.NewEncoder(w).Encode(profile.Selection{Nodes: p.Selector.Nodes})); err != nil {
				t.Error(err)
			}
		case r.URL.Path == profile.ProfilesPath:
			io.WriteString(w, `[{"name": "old", "selector": {"nodes": ["a", "b"]}, "values": {}}]`)
		default:
			io.WriteString(w, responses[r.URL.Path])
		}
	}))
	defer server.Close()
	t.Setenv("MUSTER_API", server.URL)
	t.Setenv("MUSTER_CA", "")
	for file, want := range map[string]string{
		"{name: new, selector: {nodes: [c]}, values: {}}":    "applies to: c\n- settings profile old\n  no longer applies to: a, b\n",
		"{name: old, selector: {nodes: [b, c]}, values: {}}": "applies to: b, c\n  no longer applies to: a\n",
		"{name: old, selector: {nodes: []}, values: {}}":     "selector.nodes is empty",
	} {
		var out strings.Builder
		c := &cobra.Command{SilenceUsage: true}
		c.AddCommand(Commands()...)
		c.SetOut(&out)
		c.SetErr(&out)
		c.SetArgs([]string{"diff", "--prune", writeTree(t, tree{"node-settings/p.yaml": file})})
		if err := c.ExecuteContext(t.Context()); !strings.Contains(out.String(), want) {
			t.Errorf("%s: got %q and %v, want %q", file, &out, err, want)
		}
	}
}
