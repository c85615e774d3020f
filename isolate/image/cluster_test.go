package image

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/isolate/image/blob"
	"muster/isolate/image/format"
	"muster/isolate/isolatetest/registry"
)

// neighbor is a Cluster with one other node.
type neighbor struct {
	*Store
	pushed *Source
	err    error // returned by LookupPushed

	tenants bool
}

func (n *neighbor) HasTenants() bool { return n.tenants }

func (n *neighbor) Fill(ctx context.Context, d *blob.Download, _ []string, upstream blob.Upstream) error {
	f, err := n.blobs.Open(d.Ref)
	if err == nil {
		defer f.Close()
		return d.Append(ctx, io.NewSectionReader(f, d.Offset(), d.Ref.Size))
	}
	if upstream == nil {
		return err
	}
	return upstream(func(r io.Reader) io.Reader { return r })
}

func (n *neighbor) LookupPushed(context.Context, string, bool) (*Source, error) {
	return n.pushed, n.err
}
func (n *neighbor) LookupAtSite(_ context.Context, q Query) *Source { return n.Lookup(q) }

func openNextTo(t *testing.T, n *neighbor) *Store {
	s := open(t, Config{})
	s.SetCluster(n)
	return s
}

// failable returns a registry that responds with 501 while the flag is set. The client does not retry that status.
func failable(t *testing.T) (*registry.Registry, *atomic.Bool) {
	r, down := registry.New(t), new(atomic.Bool)
	r.Intercept = func(w http.ResponseWriter, _ *http.Request) bool {
		if down.Load() {
			w.WriteHeader(http.StatusNotImplemented)
		}
		return down.Load()
	}
	return r, down
}

func TestPrivateImageIsSharedOnlyWithTasksThatCouldPullIt(t *testing.T) {
	r, down := failable(t)
	img := registry.Image(t, v1.Config{}, text(t, "secret", "1"))
	full, copied := r.Push("private:1", img), r.Push("other:1", img)
	layer, _ := layerDigest(t, img, 0)
	r.RequireAuth("ann:s3cret")
	ann := []byte(registry.DockerConfig(r.Host, "ann:s3cret"))
	first := &neighbor{Store: open(t, Config{})}
	first.mustPull(t, Request{Name: full, Auth: ann})

	openNextTo(t, first).expectPullError(t, Request{Name: full}, "401")
	if openNextTo(t, first).mustPull(t, Request{Name: full, Auth: ann}); r.Requests(layer) != 1 {
		t.Errorf("the layer was requested %d times, want once", r.Requests(layer))
	}
	if openNextTo(t, first).mustPull(t, Request{Name: copied, Auth: ann}); r.Requests(layer) != 2 {
		t.Error("a manifest in another repository gave access to the neighbor's private layer")
	}

	r.RequireAuth("")
	down.Store(true)
	openNextTo(t, first).expectPullError(t, Request{Name: full}, "501")
	openNextTo(t, first).expectPullError(t, Request{Name: full, Auth: []byte(registry.DockerConfig(r.Host, "ann:x"))}, "501")
	openNextTo(t, first).mustPull(t, Request{Name: full, Auth: ann})
}

func TestServiceKeepsItsImageWhileRegistryIsDown(t *testing.T) {
	r, down := failable(t)
	s, full := open(t, Config{}), r.Push("web:1", registry.Image(t, v1.Config{}, text(t, "a", "1")))
	img := s.mustPull(t, Request{Name: full})
	if err := s.recordUse("c", "/web", ids(img)); err != nil {
		t.Fatal(err)
	}
	down.Store(true)
	s.expectPullError(t, Request{Name: full, ForceResolve: true, Workload: "/other"}, "501")
	if got := s.mustPull(t, Request{Name: full, ForceResolve: true, Workload: "/web"}); got.ID != img.ID {
		t.Errorf("got image %s, want %s", got.ID, img.ID)
	}
	r.RequireAuth("ann:s3cret")
	s.expectPullError(t, Request{Name: full, ForceResolve: true, Workload: "/web"}, "401")
}

func TestDownloadResumesAfterRestartAndRedirect(t *testing.T) {
	img := registry.Image(t, v1.Config{}, text(t, "a", strings.Repeat("abc", 1000)))
	refs, err := format.BlobsOf(img, "")
	layers, _ := img.Layers() // BlobsOf has read them
	if err != nil {
		t.Fatal(err)
	}
	body, _ := layers[0].Compressed()
	content, _ := io.ReadAll(body)
	for test, prefix := range map[string][]byte{
		"intact": content[:50], "corrupt": make([]byte, 50), "no ranges": content[:50], "rejects ranges": content[:50],
	} {
		t.Run(test, func(t *testing.T) {
			r, dir := registry.New(t), t.TempDir()
			var ranged, whole atomic.Int32
			r.Intercept = func(w http.ResponseWriter, q *http.Request) bool {
				switch {
				case strings.HasSuffix(q.URL.Path, refs[2].Digest):
					http.Redirect(w, q, "/storage", http.StatusTemporaryRedirect)
				case q.URL.Path != "/storage":
					return false
				case q.Header.Get("Range") != "" && test == "rejects ranges":
					w.WriteHeader(http.StatusRequestedRangeNotSatisfiable)
				case q.Header.Get("Range") == fmt.Sprint("bytes=50-", len(content)-1) && test != "no ranges":
					ranged.Add(1)
					http.ServeContent(w, q, "", time.Time{}, bytes.NewReader(content))
				default:
					whole.Add(1)
					_, _ = w.Write(content)
				}
				return true
			}
			ref := refs[2]
			ref.Scope = "registry " + r.Host
			err := open(t, Config{Dir: dir}).blobs.Fetch(t.Context(), ref, func(d *blob.Download) error {
				return d.Append(t.Context(), bytes.NewReader(prefix))
			})
			if !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Fatal(err)
			}
			open(t, Config{Dir: dir}).mustPull(t, Request{Name: r.Push("a:1", img)})
			want := map[string][2]int32{"intact": {1, 0}, "corrupt": {1, 1}, "no ranges": {0, 1}, "rejects ranges": {0, 1}}[test]
			if got := [2]int32{ranged.Load(), whole.Load()}; got != want {
				t.Errorf("partial and complete responses: %v, want %v", got, want)
			}
		})
	}
}

// storePushed stores the blobs of an image as a push does.
func (s *Store) storePushed(t *testing.T, img v1.Image) (*Source, []blob.Ref) {
	refs, err := format.BlobsOf(img, blob.PushedScope)
	manifest, _ := img.RawManifest() // BlobsOf has read these
	config, _ := img.RawConfigFile()
	layers, _ := img.Layers()
	body, _ := layers[0].Compressed()
	layer, _ := io.ReadAll(body)
	for i, data := range [][]byte{manifest, config, layer} {
		err = errors.Join(err, s.putBlob(t.Context(), refs[i], data))
	}
	if err != nil {
		t.Fatal(err)
	}
	return &Source{Manifest: refs[0], Digest: refs[0].Digest}, refs
}

func TestPushedImageIsReplacedAndWorksWithoutLeader(t *testing.T) {
	r, holder := registry.New(t), &neighbor{Store: open(t, Config{})}
	s, full := openNextTo(t, holder), r.Push("app:1", registry.Image(t, v1.Config{User: "registry"}, text(t, "a", "0")))
	for _, version := range []string{"one", "two"} {
		holder.pushed, _ = holder.storePushed(t, registry.Image(t, v1.Config{User: version}, text(t, "a", version)))
		if got := s.mustPull(t, Request{Name: full}).Run.User; got != version {
			t.Errorf("got image %q, want %q", got, version)
		}
	}
	leaderless := errors.New("no leader")
	holder.pushed, holder.err = nil, leaderless
	for _, store := range []*Store{s, openNextTo(t, &neighbor{Store: s, err: leaderless})} {
		if got := store.mustPull(t, Request{Name: full}).Run.User; got != "two" {
			t.Errorf("without a leader: got image %q, want \"two\"", got)
		}
	}
}

func TestOnlyHeldBlobsSurviveEviction(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	_, held := s.storePushed(t, registry.Image(t, v1.Config{}, text(t, "a", "held")))
	full := r.Push("a:1", registry.Image(t, v1.Config{}, text(t, "a", "cached")))
	img := s.mustPull(t, Request{Name: full})
	if err := errors.Join(s.SetHeldBlobs(held), s.recordUse("c", "", ids(img))); err != nil {
		t.Fatal(err)
	}
	want := func(err error, blobs int) {
		t.Helper()
		if entries, _ := os.ReadDir(s.path("blobs")); err != nil || len(entries) != blobs {
			t.Errorf("the store has %d blobs (error %v), want %d", len(entries), err, blobs)
		}
	}
	if _, err := s.Remove(t.Context(), full); !errors.Is(err, ErrInUse) {
		t.Errorf("removing an image that is in use: %v", err)
	}
	want(s.Prune(t.Context(), nil), 6)
	want(s.Evict(t.Context(), never), 3)
	want(errors.Join(s.SetHeldBlobs(nil), s.Prune(t.Context(), nil)), 0)
}

func TestOpenArchiveReadsDockerAndOCIFormats(t *testing.T) {
	dir := t.TempDir()
	at := func(file string) string { return filepath.Join(dir, file) }
	one, two := registry.Image(t, v1.Config{}, text(t, "a", "1")), registry.Image(t, v1.Config{}, text(t, "a", "2"))
	oci, err := layout.Write(at("oci"), empty.Index)
	var packed bytes.Buffer
	zipped := gzip.NewWriter(&packed)
	archive := tar.NewWriter(zipped)
	if err := errors.Join(err,
		oci.AppendImage(two, layout.WithAnnotations(map[string]string{format.RefAnnotation: "shop/two:2"})),
		archive.AddFS(os.DirFS(at("oci"))), archive.Close(), zipped.Close(),
		os.WriteFile(at("oci.tgz"), packed.Bytes(), 0o600), os.WriteFile(at("text"), []byte("hello"), 0o600),
		tarball.MultiRefWriteToFile(at("both.tar"), map[name.Reference]v1.Image{
			name.MustParseReference("one:1"): one, name.MustParseReference("shop/two:2"): two,
		}),
	); err != nil {
		t.Fatal(err)
	}
	id, _ := two.ConfigName()
	for _, c := range []struct{ file, wanted, err string }{
		{"oci", "", ""}, {"oci.tgz", "renamed", ""}, {"both.tar", "docker.io/shop/two:2", ""},
		{"both.tar", "", "contains 2 images"}, {"text", "", "not a Docker or OCI archive"}, {".", "", "not a Docker or OCI"},
	} {
		img, found, err := format.OpenArchive(at(c.file), c.wanted, t.TempDir())
		if err != nil || c.err != "" {
			if c.err == "" || err == nil || !strings.Contains(err.Error(), c.err) {
				t.Errorf("%s: got error %v, want %q", c.file, err, c.err)
			}
		} else if got, err := img.ConfigName(); err != nil || got != id || found != "shop/two:2" {
			t.Errorf("%s: got image %v named %q, error %v", c.file, got, found, err)
		}
	}
}
