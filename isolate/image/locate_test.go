package image

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"muster/isolate/egress"
	"muster/isolate/image/format"
	"muster/isolate/isolatetest/registry"
)

const manifestGETs = "GET /v2/app/manifests/"

func pushIndexed(t *testing.T, r *registry.Registry, version string) string {
	return r.PushIndex("app:prod", mutate.AppendManifests(empty.Index, mutate.IndexAddendum{
		Add: imageVersion(t, version), Platform: &format.Platform,
	}))
}

// worker is a neighbor that may not vote.
type worker struct {
	neighbor
	lookup func(Query) *Source
}

func (w *worker) LookupAtSite(_ context.Context, q Query) *Source {
	found := w.lookup(q)
	if !q.AskUntrusted || found == nil {
		return nil
	}
	source := *found
	source.Untrusted, source.Digest = true, q.Digest
	return &source
}

func openNextToWorker(t *testing.T, other *Store, lookup func(Query) *Source) *Store {
	s := open(t, Config{})
	s.SetCluster(&worker{neighbor{Store: other}, lookup})
	return s
}

func expectRequests(t *testing.T, r *registry.Registry, text string, want int) {
	t.Helper()
	if got := r.Requests(text); got != want {
		t.Errorf("the registry got %d requests with %q, want %d", got, text, want)
	}
}

func TestPinnedDigestComesFromTheSiteFirst(t *testing.T) {
	r, first := registry.New(t), open(t, Config{})
	request := first.pinnedRequest(t, pushIndexed(t, r, "1"))
	first.mustPull(t, request)
	if err := first.sweepBlobs(true, 0, nil); err != nil {
		t.Fatal(err)
	}
	before := r.Requests("")
	pullAtSite := func() {
		openNextTo(t, &neighbor{Store: first}).expectVersion(t, request, "1")
		openNextToWorker(t, first, first.Lookup).expectVersion(t, request, "1")
	}
	pullAtSite()
	expectRequests(t, r, "", before)

	confined := egress.NewContext(t.Context(), &egress.Policy{Group: "/shop", DenyLocal: true})
	if _, err := openNextTo(t, &neighbor{Store: first}).Pull(confined, request); !errors.Is(err, egress.ErrDenied) {
		t.Errorf("a group that may not reach the registry got %v", err)
	}

	layer := first.catalog.Names[request.Name].Blobs[2]
	if err := os.Remove(first.blobs.Path(layer)); err != nil {
		t.Fatal(err)
	}
	pullAtSite()
	expectRequests(t, r, manifestGETs, 2)
}

func TestDigestGivesNoAccessToPrivateImageAtSite(t *testing.T) {
	r, first := registry.New(t), open(t, Config{})
	request := first.pinnedRequest(t, pushIndexed(t, r, "1"))
	r.RequireAuth("ann:a")
	request.Auth = []byte(registry.DockerConfig(r.Host, "ann:a"))
	first.mustPull(t, request)
	revealsAll := func(q Query) *Source {
		if q.AskUntrusted && q.Access != "" {
			t.Error("a worker received the proof of the credentials")
		}
		return first.catalog.Names[q.Name].Source
	}
	openNextTo(t, &neighbor{Store: first}).expectVersion(t, request, "1")
	openNextToWorker(t, first, revealsAll).expectVersion(t, request, "1")
	expectRequests(t, r, manifestGETs, 2)
	for _, request.Auth = range [][]byte{nil, []byte(registry.DockerConfig(r.Host, "ann:wrong"))} {
		openNextTo(t, &neighbor{Store: first}).expectPullError(t, request, "401")
		openNextToWorker(t, first, revealsAll).expectPullError(t, request, "401")
	}
}

func TestWorkerCannotGrantAccessToCachedImage(t *testing.T) {
	r, other := registry.New(t), open(t, Config{})
	request := other.pinnedRequest(t, pushIndexed(t, r, "1"))
	other.mustPull(t, request)
	r.RequireAuth("ann:a")
	s := openNextToWorker(t, other, other.Lookup)
	s.mustPull(t, Request{Name: request.Name, Auth: []byte(registry.DockerConfig(r.Host, "ann:a"))})
	request.Workload = "marathon/web.shop/web.shop"
	s.expectPullError(t, request, "401")
}

func TestWorkerCannotSubstituteAnotherImage(t *testing.T) {
	r, other := registry.New(t), open(t, Config{})
	other.mustPull(t, Request{Name: pushIndexed(t, r, "1")})
	s := openNextToWorker(t, other, func(q Query) *Source { return other.catalog.Names[q.Name].Source })
	s.expectVersion(t, s.pinnedRequest(t, pushIndexed(t, r, "2")), "2")
}

func TestForcedPullOfUnchangedImageSendsOnlyHEAD(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	for i, version := range []string{"1", "2"} {
		request := Request{Name: pushIndexed(t, r, version), ForceResolve: true}
		for range 3 {
			s.expectVersion(t, request, version)
		}
		expectRequests(t, r, manifestGETs, 2*(i+1))
		expectRequests(t, r, "HEAD ", 3*(i+1))
	}
}

func TestPullToleratesWrongResponseToHEAD(t *testing.T) {
	for _, status := range []int{http.StatusOK, http.StatusMethodNotAllowed} {
		r := registry.New(t)
		r.Intercept = func(w http.ResponseWriter, q *http.Request) bool {
			if q.Method == http.MethodHead {
				w.Header().Set("Content-Type", "application/json")
				w.Header().Set("Content-Length", "7")
				w.Header().Set("Docker-Content-Digest", "sha256:"+strings.Repeat("0", 64))
				w.WriteHeader(status)
			}
			return q.Method == http.MethodHead
		}
		openNextTo(t, &neighbor{Store: open(t, Config{})}).expectVersion(t, Request{Name: pushIndexed(t, r, "1")}, "1")
	}
}

func TestRateLimitOutlastsTokens(t *testing.T) {
	layer, _ := layerDigest(t, imageVersion(t, "1"), 0)
	for name, path := range map[string]string{"manifest": "/manifests/", "layer": layer} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, limited := registry.New(t), new(atomic.Int32) // each 429 makes the tokens expire
			r.Intercept = func(w http.ResponseWriter, q *http.Request) bool {
				switch n := limited.Load(); {
				case q.URL.Path == "/token":
					fmt.Fprintf(w, `{"token": "%d"}`, n)
				case q.Header.Get("Authorization") != fmt.Sprint("Bearer ", n):
					w.Header().Set("WWW-Authenticate", `Bearer realm="http://`+r.Host+`/token"`)
					w.WriteHeader(http.StatusUnauthorized)
				case strings.Contains(q.URL.Path, path):
					w.Header().Set("Retry-After", []string{"0", "0", "3600"}[min(n, 2)])
					limited.Add(1)
					w.WriteHeader(http.StatusTooManyRequests)
				default:
					return false
				}
				return true
			}
			open(t, Config{}).expectPullError(t, Request{Name: pushIndexed(t, r, "1")}, "is rate limiting requests")
			expectRequests(t, r, path, 3)
		})
	}
}

func TestWaitForRateLimitIsReportedAndLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, reports, limited := time.Now(), 0, rateLimitError{"registry.invalid", time.Minute}
		ctx := withProgress(t.Context(), func(string) { reports++ })
		err := retryRateLimited(ctx, maxRateLimitWait, func() error { return limited })
		if took := time.Since(began); !errors.Is(err, limited) || took != maxRateLimitWait || reports != 15 {
			t.Errorf("got %v after %v and %d reports", err, took, reports)
		}
	})
}
