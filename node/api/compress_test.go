package api_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/api"
	"muster/node/feature"
	"muster/offers/registry/gate"
)

func TestWhichResponsesAreCompressed(t *testing.T) {
	large := strings.Repeat("x", 200_000)
	whole := func(status int, media, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { api.WriteBody(w, status, media, []byte(body)) }
	}
	value := func(v string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { _ = feature.WriteJSON(w, v) } // a string is valid
	}
	chunked := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", api.MediaJSON)
		w.WriteHeader(http.StatusOK)
		_, _ = io.WriteString(w, large)
	}
	twice := func(w http.ResponseWriter, r *http.Request) { _ = api.WriteJSON(w, r, []byte(large)) }

	for _, test := range []struct {
		name, path      string
		serve           http.HandlerFunc
		body            string
		cli, compressed bool
	}{
		{"large value", "/v2/apps", value(large), `"` + large + "\"\n", false, true},
		{"small value", "/v2/apps", value("x"), "\"x\"\n", true, false},
		{"forwarded", "/v2/apps", chunked, large, false, true},
		{"already compressed", "/state", twice, large, true, true},
		{"error", "/v2/apps", whole(http.StatusConflict, api.MediaJSON, large), large, true, false},
		{"file", "/files/download", whole(http.StatusOK, "application/octet-stream", large), large, true, false},
		{"v1 for the CLI", "/api/v1", whole(http.StatusOK, api.MediaProtobuf, large), large, true, true},
		{"v1 for a framework", "/api/v1", whole(http.StatusOK, api.MediaProtobuf, large), large, false, false},
		{"v1 stream", "/api/v1/scheduler", chunked, large, true, false},
	} {
		server := httptest.NewServer(api.Compress(test.serve))
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+test.path, nil) // the URL is valid
		if test.cli {
			r.Header.Set(gate.Header, "1")
		}
		response, err := server.Client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		server.Close()
		if err != nil || string(body) != test.body || response.Uncompressed != test.compressed {
			t.Errorf("%s: got %d bytes, compressed %t, %v; want %d bytes, compressed %t",
				test.name, len(body), response.Uncompressed, err, len(test.body), test.compressed)
		}
	}
}

func TestCompressedResponseCanBeFlushed(t *testing.T) {
	server := httptest.NewServer(api.Compress(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", api.MediaJSON)
		w.WriteHeader(http.StatusOK)
		_, _ = io.WriteString(w, "{}")
		_ = http.NewResponseController(w).Flush() // the client's read fails too
		<-r.Context().Done()
	})))
	defer server.Close()

	response, err := server.Client().Get(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	got := make([]byte, 2)
	if _, err := io.ReadFull(response.Body, got); err != nil || string(got) != "{}" || !response.Uncompressed {
		t.Errorf("got %q, compressed %t, %v; want the flushed bytes", got, response.Uncompressed, err)
	}
}
