package deffile

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/client"
)

// leaderWith returns a client of a leader that has only the given responses, by path.
func leaderWith(t *testing.T, responses map[string]string) *client.Client {
	mux := http.NewServeMux()
	for path, body := range responses {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) })
	}
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	nodes, err := client.New(client.Config{Address: server.Listener.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}
	return nodes
}

func TestFieldsThatTheLeaderWouldDropAreRejected(t *testing.T) {
	old := leaderWith(t, map[string]string{"/v2/info": `{}`})
	newer := []*client.Client{
		leaderWith(t, map[string]string{"/v2/info": `{}`, "/v2/moves": `{}`}),
		leaderWith(t, map[string]string{"/v2/info": `{"muster_format":4}`}),
	}
	for _, test := range []struct{ definition, field string }{
		{`{"cmd":"x","mode":"replicated","labels":{"mode":"global"},"expose":[]}`, ""},
		{`{"container":{"volumes":[{"groupVolume":"a"}]}}`, "container.volumes.groupVolume"},
		{`{"container":{"volumes":[{"external":{"provider":"csi"}}]}}`, "container.volumes.external.provider"},
		{`{"cpus":"1","failOpen":true}`, "failOpen"},
		{`{"groups":[{"pods":[{"scheduling":{"upgrade":{"canary":1}}}]}]}`, "scheduling.upgrade.canary"},
		{`{"run":{"role":"*"}}`, ""},
		{`{"run":{"volumes":[{"initialize":"image"}]}}`, "run.volumes.initialize"},
	} {
		definition := json.RawMessage(test.definition)
		err := CheckSupported(t.Context(), old, definition)
		if (err == nil) != (test.field == "") || err != nil && !strings.Contains(err.Error(), test.field) {
			t.Errorf("%s: got %v, want the field %q to be rejected", definition, err, test.field)
		}
		for _, nodes := range newer {
			if err := CheckSupported(t.Context(), nodes, definition); err != nil {
				t.Errorf("%s: %v", definition, err)
			}
		}
	}
}
