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

// Server serves the same objects under every bucket name. Like S3, it checks Content-MD5 and derives ETags from MD5.
// Like Google Cloud Storage, it rejects the deletion of a missing object.
type Server struct {
	Credentials string      // the text of a secret
	Denying     atomic.Bool // all requests fail
	Damaging    atomic.Bool // new objects lose their first byte

	Received, Sent atomic.Int64 // bytes on all connections

	mu      sync.Mutex
	objects map[string][]byte
	etags   map[string]string
	parts   map[string][][]byte // of the multipart upload to each key

	versioned      bool
	lifecycleRules []string
}

// Start runs a Server until the test ends.
func Start(t testing.TB) *Server {
	s, stop := Listen()
	t.Cleanup(stop)
	return s
}

// Listen runs a Server until stop is called.
func Listen() (s *Server, stop func()) {
	s = &Server{objects: map[string][]byte{}, etags: map[string]string{}, parts: map[string][][]byte{}}
	listener := httptest.NewUnstartedServer(s)
	listener.Listener = countingListener{listener.Listener, s}
	listener.Start()
	s.Credentials = "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=key\nAWS_ENDPOINT_URL=" + listener.URL
	return s, listener.Close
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
	switch {
	case err != nil || s.Denying.Load():
		http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
	case r.Method == http.MethodPut:
		s.put(w, r, key, body)
	case r.URL.Query().Has("uploads"):
		delete(s.parts, key)
		fmt.Fprint(w, "<Result><UploadId>1</UploadId></Result>")
	case r.Method == http.MethodPost:
		s.completeUpload(w, key)
	case r.Method == http.MethodDelete && r.URL.Query().Has("uploadId"):
		delete(s.parts, key)
	case r.Method == http.MethodDelete && s.objects[key] != nil:
		s.delete(w, key)
	case r.URL.Query().Has("lifecycle"):
		s.getLifecycle(w)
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
		w.Header().Set("ETag", s.etags[key])
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(s.objects[key]))
	}
}
