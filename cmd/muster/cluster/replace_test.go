package cluster

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/users"
)

func TestReplaceShortensOnlyItsDefaultLifetime(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == users.TokenPolicyPath {
			fmt.Fprint(w, `{"maxTtlSeconds":3600}`)
			return
		}
		body, err := io.ReadAll(r.Body)
		http.Error(w, fmt.Sprintln("received", string(body), err), http.StatusBadRequest)
	}))
	defer s.Close()
	for flags, want := range map[string]string{"": ":3600}", "--ttl 2h": ":7200}"} {
		c := nodeReplaceCommand()
		c.SilenceErrors, c.SilenceUsage = true, true
		c.SetArgs(strings.Fields("n --api " + s.URL + " " + flags))
		if err := c.ExecuteContext(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", flags, err, want)
		}
	}
}
