package s3test

import (
	"bytes"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Server serves the same objects under every bucket name.
type Server struct {
	Credentials string      // the text of a secret
	Denying     atomic.Bool // all requests fail
	Damaging    atomic.Bool // new objects lose their first byte

	mu      sync.Mutex
	objects map[string][]byte
}

// Start runs a Server until the test ends.
func Start(t testing.TB) *Server {
	s := &Server{objects: map[string][]byte{}}
	listener := httptest.NewServer(s)
	t.Cleanup(listener.Close)
	s.Credentials = "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=key\nAWS_ENDPOINT_URL=" + listener.URL
	return s
}

// Objects returns the objects by key.
func (s *Server) Objects() map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.objects)
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, key, _ := strings.Cut(r.URL.Path[1:], "/")
	body, err := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	w.Header().Set("ETag", `"tag"`)
	switch {
	case err != nil || s.Denying.Load():
		http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
	case r.Method == http.MethodPut && s.Damaging.Load():
		s.objects[key] = body[1:]
	case r.Method == http.MethodPut:
		s.objects[key] = body
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
	case key == "":
		fmt.Fprint(w, "<ListBucketResult>")
		for _, key := range slices.Sorted(maps.Keys(s.objects)) {
			if rest, ok := strings.CutPrefix(key, r.FormValue("prefix")); ok && !strings.Contains(rest, "/") {
				fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", html.EscapeString(key))
			}
		}
		fmt.Fprint(w, "</ListBucketResult>")
	case s.objects[key] == nil:
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
	default:
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(s.objects[key]))
	}
}
