package cluster

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"muster/cmd/muster/resolve"
	"muster/node/client"
)

func TestDrainStateReadsOneAgent(t *testing.T) {
	for response, want := range map[string]string{
		`{"slaves":[{"drain_info":{"state":"DRAINING"}}]}`: "draining",
		`{"slaves":[{"drain_info":{"state":"DRAINED"}}]}`:  "drained",
		`{"recovered_slaves":[{}]}`:                        resolve.Awaited,
		`{}`:                                               "gone",
		`{"slaves":[{}]}`:                                  "", // it was reactivated
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.String() != "/slaves?slave_id=S1" {
				t.Errorf("got a request for %s", r.URL)
			}
			io.WriteString(w, response)
		}))
		t.Cleanup(server.Close)
		nodes, err := client.New(client.Config{Address: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		got, err := drainState(t.Context(), nodes, resolve.Target{ID: "S1", Hostname: "shop"}, true)
		if (err != nil) != (want == "") || err == nil && got.State != want {
			t.Errorf("%s: got %q and %v, want %q", response, got.State, err, want)
		}
	}
}
