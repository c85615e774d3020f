package job

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"muster/node/client"
)

func TestFetchListsOnlyDirectoriesAndPatterns(t *testing.T) {
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		response, found := map[string]string{
			"/files/browse /sandbox":              `[{"path": "/sandbox/out", "mode": "drwx"}]`,
			"/files/browse /sandbox/out":          `[{"path": "/sandbox/out/result", "mode": "-rw-"}]`,
			"/files/download /sandbox/out/result": "42",
		}[r.URL.Path+" "+r.URL.Query().Get("path")]
		if !found {
			w.WriteHeader(http.StatusBadRequest)
		}
		_, _ = io.WriteString(w, response)
	}))
	defer server.Close()
	agent, err := client.New(client.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}

	for pattern, want := range map[string]int64{"out/result": 1, "out/r*": 2, "out": 4} {
		dir := t.TempDir()
		requests.Store(0)
		err := download{agent, "/sandbox", dir}.copyResults(t.Context(), task{}, pattern)
		text, _ := os.ReadFile(filepath.Join(dir, "out", "result"))
		if err != nil || string(text) != "42" || requests.Load() != want {
			t.Errorf("%s: got %q, %v after %d requests, want the file after %d", pattern, text, err, requests.Load(), want)
		}
	}
}
