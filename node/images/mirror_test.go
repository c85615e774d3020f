package images

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/isolate/image/blob"
)

// remoteBlobs is a Store that has no blob until it is fetched.
type remoteBlobs struct {
	Store
	local   *blob.Store
	content map[blob.Ref]string
}

func (s remoteBlobs) Blobs() *blob.Store { return s.local }

func (s remoteBlobs) FetchBlob(ctx context.Context, r blob.Ref, holders []string) error {
	if len(holders) == 0 {
		return errors.New("no holder")
	}
	return s.local.Fetch(ctx, r, func(d *blob.Download) error { return d.Append(ctx, strings.NewReader(s.content[r])) })
}

func TestMirrorServesPushedImages(t *testing.T) {
	local, err := blob.Open(t.TempDir(), func(context.Context, int64) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	const manifest = `{"mediaType":"application/vnd.docker.distribution.manifest.v2+json"}`
	store := remoteBlobs{local: local, content: map[blob.Ref]string{}}
	img := Image{Name: "index.docker.io/library/web:1", Holders: []string{"n1"}}
	for _, data := range []string{manifest, "config", "layer"} {
		digest := fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(data)))
		ref := blob.Ref{Scope: blob.PushedScope, Digest: digest, Size: int64(len(data))}
		img.Blobs, store.content[ref] = append(img.Blobs, ref), data
	}
	m := Mirror{Store: store, List: func(_ context.Context, repository string) ([]ImageStatus, error) {
		if repository == "down.test/web" {
			return nil, errors.New("no leader")
		}
		return []ImageStatus{{Image: img, Nodes: img.Holders}}, nil
	}}
	layer := img.Blobs[2].Digest
	for _, c := range []struct {
		method, path string
		code         int
		want         string // in the headers or the body
	}{
		{"GET", "", 200, ""},
		{"HEAD", "library/web/manifests/1?ns=docker.io", 200, img.Digest()},
		{"HEAD", "web/manifests/1", 200, "manifest.v2+json"},
		{"GET", "web/manifests/" + img.Digest(), 200, manifest},
		{"GET", "web/blobs/" + layer, 200, "layer"},
		{"GET", "web/manifests/2", 404, "MANIFEST_UNKNOWN"},
		{"GET", "web/manifests/" + layer, 404, "MANIFEST_UNKNOWN"},
		{"GET", "library/web/manifests/1?ns=other.test", 404, "MANIFEST_UNKNOWN"},
		{"GET", "other/blobs/" + layer, 404, "BLOB_UNKNOWN"},
		{"GET", "web/tags/list", 404, "want /v2/NAME"},
		{"GET", "WEB/manifests/1", 404, "NAME_INVALID"},
		{"GET", "web/manifests/1?ns=down.test", 503, "no leader"},
		{"PUT", "web/manifests/1", 405, "read-only"},
	} {
		w := httptest.NewRecorder()
		m.ServeHTTP(w, httptest.NewRequest(c.method, "/v2/"+c.path, nil))
		if got := fmt.Sprint(w.Header(), w.Body); w.Code != c.code || !strings.Contains(got, c.want) {
			t.Errorf("%s %s: got %d %s, want %d with %q", c.method, c.path, w.Code, got, c.code, c.want)
		}
	}
}

func FuzzParsePull(f *testing.F) {
	f.Add("/v2/library/web/manifests/1", "docker.io")
	f.Add("/v2//blobs/", "")
	f.Fuzz(func(t *testing.T, path, registry string) {
		if request, err := parsePull(path, registry); err == nil && !strings.Contains(request.repository, "/") {
			t.Errorf("repository %q has no registry", request.repository)
		}
	})
}
