package doctor

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/config"
)

func TestMissingCredentialsAreAWarningAndWrongOnesAFault(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer server.Close()
	t.Setenv("MUSTER_CA", "")
	for principal, want := range map[string]verdict{"": warning, "ops": trouble} {
		t.Setenv("MUSTER_PRINCIPAL", principal)
		c := Command()
		c.SetContext(t.Context())
		found := queryDaemon(c, config.Config{API: server.Listener.Addr().String()}, 0)
		if len(found) != 1 || found[0].Verdict != want || !strings.Contains(found[0].Do, "MUSTER_SECRET") {
			t.Errorf("principal %q: got %+v, want %s", principal, found, want)
		}
	}
}
