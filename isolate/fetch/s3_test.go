package fetch

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/offers/mesos"
)

// serveS3 starts a fake S3 server with the given handler, and configures the daemon to use it.
func serveS3(t *testing.T, handler http.HandlerFunc) {
	store := httptest.NewServer(handler)
	t.Cleanup(store.Close)
	t.Setenv("AWS_ENDPOINT_URL", store.URL)
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_SESSION_TOKEN", "session")
}

func TestS3KeysAreLiteral(t *testing.T) {
	serveS3(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/b/old%20name" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprint(w, strings.TrimPrefix(r.URL.Path, "/b/"))
	})
	for name, key := range map[string]string{
		"a#1": "a#1", "a?x": "a?x", "100%.txt": "100%.txt", "a%20b": "a%20b", "a@b": "a@b", "old%20name": "old name",
	} {
		s := spec(t, uri("s3://b/"+name))
		prepare(t, newFetcher(t, 0), s)
		want(t, s, name, key)
	}
}

func TestS3CacheEntriesDependOnAllCredentials(t *testing.T) {
	var requests atomic.Int32
	serveS3(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, requests.Add(1)) })
	f := newFetcher(t, 1<<20)
	for i, changed := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"} {
		t.Setenv(changed, "other")
		for range 2 {
			s := spec(t, cached("s3://b/k"))
			prepare(t, f, s)
			want(t, s, "k", strconv.Itoa(i+1))
		}
	}
}

func TestS3CredentialsMayBeSecrets(t *testing.T) {
	s := spec(t)
	s.Command.Environment = &mesos.Environment{Variables: []*mesos.Environment_Variable{
		{Name: new("AWS_ACCESS_KEY_ID"), Value: new("id")},
		{Name: new("AWS_SECRET_ACCESS_KEY"), Type: mesos.Environment_Variable_SECRET.Enum()},
	}}
	s.Env = []string{"AWS_SECRET_ACCESS_KEY=resolved"}
	if got := (&job{spec: s}).objectStore(&url.URL{}); got.AccessKeyID != "id" || got.SecretAccessKey != "resolved" {
		t.Errorf("credentials = %+v", got)
	}
}

func TestS3ServerErrorsAreRetriedAndCodesReported(t *testing.T) {
	var requests atomic.Int32
	serveS3(t, func(w http.ResponseWriter, r *http.Request) {
		status, code := http.StatusServiceUnavailable, "SlowDown"
		switch n := requests.Add(1); {
		case r.URL.Path == "/b/denied":
			status, code = http.StatusForbidden, "SignatureDoesNotMatch"
		case r.URL.Path == "/b/busy" && n == 3:
			fmt.Fprint(w, "content")
			return
		}
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	})
	f := newFetcher(t, 0)
	f.cfg.retryPause = time.Microsecond
	for _, c := range []struct {
		key, err string
		requests int32
	}{
		{"busy", "<nil>", 3}, {"down", "(SlowDown)", 1 + s3Retries},
		{"denied", "403 Forbidden (SignatureDoesNotMatch)", 1},
	} {
		requests.Store(0)
		err := f.Prepare(t.Context(), spec(t, uri("s3://b/"+c.key)))
		if !strings.Contains(fmt.Sprint(err), c.err) || requests.Load() != c.requests {
			t.Errorf("fetching %s returned %v after %d requests, want error %s after %d requests",
				c.key, err, requests.Load(), c.err, c.requests)
		}
	}
}

func TestRedirectsCarryNoCredentials(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, name := range []string{"Referer", "Authorization", "X-Amz-Security-Token"} {
			if value := r.Header.Get(name); value != "" {
				t.Errorf("%s got %s: %s", r.URL, name, value)
			}
		}
		if len(r.URL.Path) < 20 {
			http.Redirect(w, r, r.URL.Path+"x", http.StatusFound)
			return
		}
		fmt.Fprint(w, "content")
	}))
	defer other.Close()
	serveS3(t, func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, other.URL+"/x", http.StatusFound) })
	s := spec(t, uri("s3://b/k"))
	prepare(t, newFetcher(t, 0), s)
	want(t, s, "k", "content")
}
