package job

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/client"
)

func TestFetchTellsADeletedSandboxFromAMissingResult(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("path") != "/kept" {
			http.NotFound(w, r)
		} else if _, err := io.WriteString(w, "[]"); err != nil {
			t.Error(err)
		}
	}))
	defer server.Close()
	agent, err := client.New(client.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	for sandbox, want := range map[string]string{"/kept": "write results to", "/deleted": "has deleted its sandbox"} {
		for _, pattern := range []string{"result", "out/*"} {
			err := download{agent, sandbox, t.TempDir()}.copyResults(t.Context(), task{}, pattern)
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s/%s: got error %v, want %q", sandbox, pattern, err, want)
			}
		}
	}
}
