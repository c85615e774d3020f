package service

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

func TestRepeatedRequestFindsItsFinishedMove(t *testing.T) {
	for target, want := range map[string]string{"S1": "done", "S2": ""} {
		var repeated atomic.Bool
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodGet:
				io.WriteString(w, `{"moves": [{"id": "done", "kind": "move", "phase": "switched", "agentId": "S1"}]}`)
			case repeated.Swap(true):
				http.Error(w, "rejected", http.StatusUnprocessableEntity)
			default:
				http.Error(w, "the response was lost", http.StatusServiceUnavailable)
			}
		}))
		t.Cleanup(server.Close)
		t.Setenv("MUSTER_API", server.URL)
		t.Setenv("MUSTER_CA", "")
		var m marathon.Move
		c := command("move", "", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) (err error) {
			m, err = startMove(c, nodes, marathon.MoveRequest{Service: "db", AgentID: target})
			return err
		})
		c.SetArgs([]string{})
		if err := c.ExecuteContext(t.Context()); m.ID != want || (err == nil) != (want != "") {
			t.Errorf("to %s: got the move %q and %v, want %q", target, m.ID, err, want)
		}
	}
}
