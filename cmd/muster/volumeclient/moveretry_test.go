package volumeclient

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

func TestMoveRunsOnceAfterLostResponse(t *testing.T) {
	const (
		moved     = `{"id": "first", "kind": "move", "phase": "switched", "agentId": "S1"}`
		restored  = `{"id": "first", "kind": "restore", "phase": "switched"}`
		restoring = `{"id": "first", "kind": "restore", "phase": "copying"}`
	)
	restore := marathon.MoveRequest{Kind: "restore"}
	for name, test := range map[string]struct {
		request             marathon.MoveRequest
		before, after, want string
	}{
		"same target":          {marathon.MoveRequest{AgentID: "S1"}, "", moved, "first"},
		"no target":            {marathon.MoveRequest{}, "", moved, "first"},
		"other target":         {marathon.MoveRequest{AgentID: "S2"}, "", moved, "second"},
		"other index":          {marathon.MoveRequest{Index: new(1)}, "", moved, "second"},
		"earlier move":         {marathon.MoveRequest{}, moved, moved, "second"},
		"other kind":           {restore, "", moved, "second"},
		"restore":              {restore, "", restored, "first"},
		"earlier restore":      {restore, restored, restored, "second"},
		"unidentified restore": {restore, restoring, restored, ""},
		"upload":               {marathon.MoveRequest{Kind: "restore", Upload: "file"}, "", restoring, "second"},
	} {
		var sent atomic.Bool
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodGet && sent.Load():
				io.WriteString(w, `{"moves": [`+test.after+`]}`)
			case r.Method == http.MethodGet:
				io.WriteString(w, `{"moves": [`+test.before+`]}`)
			case sent.Swap(true):
				io.WriteString(w, `{"id": "second"}`)
			default:
				http.Error(w, "the response was lost", http.StatusServiceUnavailable)
			}
		}))
		t.Cleanup(server.Close)
		t.Setenv("MUSTER_API", server.URL)
		t.Setenv("MUSTER_CA", "")
		var m marathon.Move
		c := cli.ServiceCommand("move", "", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) (err error) {
			m, err = StartMove(c, nodes, test.request)
			return err
		})
		c.SetArgs([]string{})
		if err := c.ExecuteContext(t.Context()); m.ID != test.want || (err == nil) != (test.want != "") {
			t.Errorf("%s: got the move %q and %v, want %q", name, m.ID, err, test.want)
		}
	}
}
