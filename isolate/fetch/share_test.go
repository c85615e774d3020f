package fetch

import (
	"bytes"
	"context"
	"crypto/sha512"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/isolate/image/blob"
)

// origin is a file server that records its requests. All host names resolve to it.
type origin struct {
	*httptest.Server
	stores []*blob.Store // of the nodes at the site

	mu        sync.Mutex
	body      string
	intercept func(w http.ResponseWriter, r *http.Request) (handled bool)
	requests  []string
}

func newOrigin(t *testing.T, body string) *origin {
	o := &origin{body: body}
	o.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.requests = append(o.requests, strings.TrimSpace(r.Method+" "+r.Header.Get("Range")))
		w.Header().Set("ETag", `"`+sha256Of(o.body)+`"`)
		if o.intercept == nil || !o.intercept(w, r) {
			http.ServeContent(w, r, "", time.Time{}, strings.NewReader(o.body))
		}
	}))
	t.Cleanup(o.Close)
	return o
}

func (o *origin) change(edit func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	edit()
}

// wantRequests checks the requests since the previous call.
func (o *origin) wantRequests(t *testing.T, want ...string) {
	t.Helper()
	o.change(func() {
		if !slices.Equal(o.requests, want) {
			t.Errorf("the server got the requests %q, want %q", o.requests, want)
		}
		o.requests = nil
	})
}

// newNode returns a fetcher that copies blobs from the earlier ones if it can.
func (o *origin) newNode(t *testing.T, cacheSize int64) *Fetcher {
	f := newFetcher(t, cacheSize)
	f.client.Transport = &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, o.Listener.Addr().String())
		},
	}
	store, err := f.EnableSharing(func(ctx context.Context, d *blob.Download, upstream blob.Upstream) error {
		for _, other := range o.stores {
			if data, err := os.ReadFile(other.Path(d.Ref.Key())); err == nil {
				return d.Append(ctx, bytes.NewReader(data))
			}
		}
		return upstream(func(r io.Reader) io.Reader { return r })
	})
	if err != nil {
		t.Fatal(err)
	}
	o.stores = append(o.stores, store)
	return f
}

func (o *origin) fetchOnNewNode(t *testing.T, uri, body string) {
	t.Helper()
	s := spec(t, cached(uri))
	prepare(t, o.newNode(t, 1<<20), s)
	want(t, s, "file", body)
}

const sharedURI = "http://files.invalid/file"

func TestSiteDownloadsCachedFileOnce(t *testing.T) {
	o := newOrigin(t, "content")
	long := fmt.Sprintf("#sha512=%x", sha512.Sum512([]byte("content")))
	for _, sum := range []string{"", "#sha256=" + sha256Of("content"), long} {
		o.fetchOnNewNode(t, sharedURI+sum, "content")
		o.fetchOnNewNode(t, sharedURI+sum, "content")
		o.wantRequests(t, "HEAD", "GET", "HEAD")
	}
}

func TestChangedFileIsNotTakenFromAnotherNode(t *testing.T) {
	o := newOrigin(t, "one")
	o.fetchOnNewNode(t, sharedURI, "one")
	o.change(func() { o.body = "two" })
	o.fetchOnNewNode(t, sharedURI, "two")
}

func TestLoopbackURIWithoutChecksumIsNotShared(t *testing.T) {
	o := newOrigin(t, "content")
	o.fetchOnNewNode(t, o.URL+"/file", "content")
	o.fetchOnNewNode(t, o.URL+"/file", "content")
	o.wantRequests(t, "GET", "GET")
}

func TestPrivateFileIsSharedOnlyWhileTheServerAcceptsTheCredentials(t *testing.T) {
	o, valid := newOrigin(t, "private"), "secret"
	o.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		_, password, _ := r.BasicAuth()
		if password != valid {
			w.WriteHeader(http.StatusUnauthorized)
		}
		return password != valid
	}
	wantRejected := func(uri string) {
		t.Helper()
		err := o.newNode(t, 1<<20).Prepare(t.Context(), spec(t, cached(uri)))
		if !strings.Contains(fmt.Sprint(err), "401") {
			t.Errorf("fetch of %s returned %v, want status 401", uri, err)
		}
	}
	path := "files.invalid/file#sha256=" + sha256Of("private")
	o.fetchOnNewNode(t, "http://me:secret@"+path, "private")
	wantRejected("http://" + path)
	wantRejected("http://me:wrong@" + path)
	o.change(func() { valid = "rotated" })
	wantRejected("http://me:secret@" + path)
}

func TestSignedURLIsSharedWithoutHEAD(t *testing.T) {
	o := newOrigin(t, "content")
	o.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodHead {
			w.WriteHeader(http.StatusForbidden)
		}
		return r.Method == http.MethodHead
	}
	o.fetchOnNewNode(t, sharedURI, "content")
	o.wantRequests(t, "HEAD", "GET bytes=0-0", "GET")
	o.fetchOnNewNode(t, sharedURI, "content")
	o.wantRequests(t, "HEAD", "GET bytes=0-0")
}

func TestSharedDownloadResumes(t *testing.T) {
	for next, requests := range map[string][]string{
		"0123456789": {"HEAD", "GET", "GET bytes=4-"},
		"abcdefghij": {"HEAD", "GET", "GET bytes=4-", "GET"}, // the parts must not be mixed
	} {
		o := newOrigin(t, "0123456789")
		o.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			if r.Method == http.MethodGet {
				w.Header().Set("Content-Length", "10")
				fmt.Fprint(w, "0123")
				o.intercept, o.body = nil, next
			}
			return r.Method == http.MethodGet
		}
		o.fetchOnNewNode(t, sharedURI, next)
		o.wantRequests(t, requests...)
	}
}

func TestSharedDownloadReportsWrongChecksum(t *testing.T) {
	o := newOrigin(t, "content")
	for kind, digits := range checksumDigits {
		wrong := sharedURI + "#" + kind + "=" + strings.Repeat("0", digits)
		err := o.newNode(t, 1<<20).Prepare(t.Context(), spec(t, cached(wrong)))
		if !strings.Contains(fmt.Sprint(err), "its "+kind+" is ") {
			t.Errorf("got %v, want a wrong %s", err, kind)
		}
	}
}

func TestEvictionDeletesSharedCopy(t *testing.T) {
	o := newOrigin(t, "content")
	f := o.newNode(t, 10)
	wantCopies := func(want int) {
		t.Helper()
		files, err := filepath.Glob(filepath.Join(f.cfg.Dir, "shared", "*"))
		if err != nil || len(files) != 2*want { // each has a digest file
			t.Errorf("the store has %q, %v; want %d blobs", files, err, want)
		}
	}
	prepare(t, f, spec(t, cached(sharedURI+"1"), cached(sharedURI+"2")))
	wantCopies(1)
	f.EvictAll()
	wantCopies(0)
}
