package image

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"muster/isolate"
	"muster/isolate/image/format"
	"muster/isolate/isolatetest"
	"muster/isolate/isolatetest/registry"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func open(t *testing.T, cfg Config) *Store {
	t.Helper()
	isolatetest.NeedRoot(t) // layers contain file owners, devices and trusted attributes
	if cfg.Dir == "" {
		cfg.Dir = filepath.Join(t.TempDir(), "images")
	}
	s, err := Open(cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close(); http.DefaultTransport.(*http.Transport).CloseIdleConnections() })
	return s
}

// mustPull gets an image and unpins it.
func (s *Store) mustPull(t *testing.T, r Request) *Image {
	t.Helper()
	img, unpin, err := s.get(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	unpin()
	return img
}

// expectPullError checks that getting an image fails with the error want and leaves no files behind.
func (s *Store) expectPullError(t *testing.T, r Request, want string) error {
	t.Helper()
	before := s.files(t)
	_, _, err := s.get(t.Context(), r)
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s: %v, want %q", r.Name, err, want)
	}
	if after := s.files(t); after != before {
		t.Errorf("pulling %s changed the store's files to %s, want them unchanged: %s", r.Name, after, before)
	}
	return err
}

// files lists the store's directories after the background removals have finished.
func (s *Store) files(t *testing.T) string {
	t.Helper()
	s.removals.Wait()
	var all []string
	for _, dir := range []string{"layers", "part"} {
		entries, err := os.ReadDir(s.path(dir))
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			all = append(all, dir+"/"+e.Name())
		}
	}
	return strings.Join(all, " ")
}

func text(t *testing.T, name, body string) v1.Layer {
	return registry.Layer(t, registry.File{Name: name, Body: body})
}

func TestLayersAreUnpackedForAnOverlay(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	capability := "\x01\x00\x00\x02\x00\x04\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
	lower := registry.Layer(t,
		registry.File{Name: "./", Type: '5', Mode: 0o755},
		registry.File{Name: "tmp/", Type: '5', Mode: 0o1777, UID: 3},
		registry.File{Name: "etc/a", Body: "a", UID: 5, GID: 6, Mode: 0o4711}, registry.File{Name: "etc/hard", Type: '1', Link: "etc/a", UID: 5, GID: 6, Mode: 0o4711},
		registry.File{Name: "etc/cap", Body: "x", Xattrs: map[string]string{"security.capability": capability}},
		registry.File{Name: "etc/null", Type: '3', Major: 1, Minor: 3}, registry.File{Name: "etc/link", Type: '2', Link: "/abs"})
	upper := registry.Layer(t, registry.File{Name: "tmp/new", Body: "n"}, registry.File{Name: "etc/.wh.a"}, registry.File{Name: "var/.wh..wh..opq"})
	img := s.mustPull(t, Request{Name: r.Push("all:1", registry.Image(t, v1.Config{}, lower, upper))})
	dirs := s.layerPaths(img.Layers)
	stat := func(path string) (st unix.Stat_t) {
		t.Helper()
		if err := unix.Lstat(path, &st); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		return st
	}
	if st := stat(dirs[1] + "/etc/a"); st.Uid != 5 || st.Gid != 6 || st.Mode&0o7777 != 0o4711 || st.Ino != stat(dirs[1]+"/etc/hard").Ino {
		t.Errorf("etc/a has the wrong owner, mode or inode: %+v", st)
	}
	var value [64]byte
	if n, err := unix.Lgetxattr(dirs[1]+"/etc/cap", "security.capability", value[:]); err != nil || string(value[:n]) != capability {
		t.Errorf("capability: %x %v", value[:max(n, 0)], err)
	}
	if st := stat(dirs[1] + "/etc/null"); st.Mode&unix.S_IFMT != unix.S_IFCHR || st.Rdev != unix.Mkdev(1, 3) {
		t.Errorf("etc/null: %+v", st)
	}
	if st := stat(dirs[0] + "/etc/a"); st.Mode&unix.S_IFMT != unix.S_IFCHR || st.Rdev != 0 {
		t.Errorf("whiteout: %+v", st)
	}
	if n, err := unix.Lgetxattr(dirs[0]+"/var", "trusted.overlay.opaque", value[:]); err != nil || string(value[:n]) != "y" {
		t.Errorf("opaque: %v", err)
	}
	if st := stat(dirs[0] + "/tmp"); st.Mode&0o7777 != 0o1777 || st.Uid != 3 {
		t.Errorf("an implicit directory did not inherit the lower layer's attributes: %+v", st)
	}
	if to, err := os.Readlink(dirs[1] + "/etc/link"); to != "/abs" {
		t.Errorf("link: %q %v", to, err)
	}
}

func TestPullSelectsPlatformFromIndex(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	ours := registry.Image(t, v1.Config{User: "ours"}, text(t, "a", "1"))
	other := registry.Image(t, v1.Config{User: "other"}, text(t, "a", "2"))
	index := func(arch string) v1.ImageIndex {
		return mutate.AppendManifests(empty.Index,
			mutate.IndexAddendum{Add: other, Platform: &v1.Platform{OS: "linux", Architecture: "s390x"}},
			mutate.IndexAddendum{Add: ours, Platform: &v1.Platform{OS: "linux", Architecture: arch}})
	}
	if img := s.mustPull(t, Request{Name: r.PushIndex("many:1", index(format.Platform.Architecture))}); img.Run.User != "ours" {
		t.Errorf("got the image for the wrong platform: %q", img.Run.User)
	}
	s.expectPullError(t, Request{Name: r.PushIndex("many:2", index("mips"))}, format.Platform.Architecture)
}

func TestConcurrentRequestsShareOnePull(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	wait := make(chan struct{})
	r.Intercept = func(w http.ResponseWriter, q *http.Request) bool { <-wait; return false }
	full := r.Push("one:1", registry.Image(t, v1.Config{}, text(t, "a", "1"), text(t, "b", "2")))
	var all sync.WaitGroup
	for range 5 {
		all.Go(func() {
			if _, unpin, err := s.get(t.Context(), Request{Name: full}); err != nil {
				t.Error(err)
			} else {
				unpin()
			}
		})
	}
	for s.flights.waiting() < 5 {
		time.Sleep(time.Millisecond) // poll, because the registry runs in another goroutine
	}
	close(wait)
	all.Wait()
	if n := r.Requests("GET /v2/one/blobs/"); n != 3 { // the configuration and two layers
		t.Errorf("requested %d blobs, want 3", n)
	}
}

func (f *flights) waiting() (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range f.runs {
		n += len(r.waiting)
	}
	return n
}

func TestLayersAreShared(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	base := text(t, "a", "base")
	first := s.mustPull(t, Request{Name: r.Push("x:1", registry.Image(t, v1.Config{}, base, text(t, "b", "1")))})
	before := r.Requests("/blobs/")
	second := s.mustPull(t, Request{Name: r.Push("y:1", registry.Image(t, v1.Config{}, base, text(t, "b", "2")))})
	if n := r.Requests("/blobs/") - before; n != 2 || first.Layers[0] != second.Layers[0] {
		t.Errorf("requested %d blobs, want 2; layers %v and %v", n, first.Layers, second.Layers)
	}
	list := s.List()
	if len(list) != 2 || list[0].Size != 5 || list[0].Shared != 4 {
		t.Errorf("list: %+v", list)
	}
}

func TestLayerWithWrongDigestIsRejected(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	img := registry.Image(t, v1.Config{}, text(t, "a", "good"), text(t, "b", "good"))
	full := r.Push("bad:1", img)
	good, _ := layerDigest(t, img, 0)
	digest, size := layerDigest(t, img, 1)
	goodRequested := make(chan struct{})
	r.Intercept = func(w http.ResponseWriter, q *http.Request) bool {
		if strings.HasSuffix(q.URL.Path, good) {
			close(goodRequested)
		}
		if !strings.HasSuffix(q.URL.Path, digest) {
			return false
		}
		<-goodRequested // otherwise that request could arrive after the pull has failed, and count toward the next one
		fmt.Fprint(w, strings.Repeat("x", size))
		return true
	}
	if _, _, err := s.get(t.Context(), Request{Name: full}); err == nil || !strings.Contains(err.Error(), "verif") {
		t.Errorf("pulled: %v", err)
	}
	if got := s.files(t); strings.Contains(got, "part/") || len(strings.Fields(got)) > 1 {
		t.Errorf("left %s", got)
	}
	// Pull again without interference. The layer that was already stored must not be fetched again.
	r.Intercept = nil
	before := r.Requests("/blobs/")
	s.mustPull(t, Request{Name: full})
	if n := r.Requests("/blobs/") - before; n > 3 {
		t.Errorf("requested %d blobs, want at most 3", n)
	}
}

func TestImageWithWrongDiffIDIsRejected(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	img := registry.Image(t, v1.Config{}, text(t, "a", "1"))
	c, err := img.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	c = c.DeepCopy()
	c.RootFS.DiffIDs[0].Hex = strings.Repeat("0", 64)
	lies, err := mutate.ConfigFile(img, c)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.expectPullError(t, Request{Name: r.Push("lies:1", lies)}, "the image specifies"); !errors.Is(err, isolate.ErrStart) {
		t.Errorf("got %v, want ErrStart", err)
	}
	c.RootFS.DiffIDs, c.Architecture = nil, "s390x"
	foreign, err := mutate.ConfigFile(img, c)
	if err != nil {
		t.Fatal(err)
	}
	s.expectPullError(t, Request{Name: r.Push("foreign:1", foreign)}, "for s390x")
}

// Negative sizes in a manifest are rejected. The registry library treats a size of -1 as unlimited, although it reads
// the configuration into memory. A negative layer size would also cancel out the sizes of other layers.
func TestImplausibleManifestSizesAreRejected(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	full := r.Push("endless:1", registry.Image(t, v1.Config{}, text(t, "a", "1")))
	for want, sizes := range map[string][2]int64{
		"the configuration is -1 bytes":                            {-1, 1},
		"the configuration is 1099511627776 bytes":                 {1 << 40, 1},
		"layer 1 has an invalid size of -1 bytes":                  {1, -1},
		"layer 1 has an invalid size of 9223372036854775807 bytes": {1, math.MaxInt64},
	} {
		r.Intercept = func(w http.ResponseWriter, q *http.Request) bool {
			if !strings.Contains(q.URL.Path, "/manifests/") {
				return false
			}
			digest := "sha256:" + strings.Repeat("a", 64)
			w.Header().Set("Content-Type", string(types.DockerManifestSchema2))
			fmt.Fprintf(w, `{"schemaVersion":2,"config":{"size":%d,"digest":%q},"layers":[{"size":%d,"digest":%q}]}`, sizes[0], digest, sizes[1], digest)
			return true
		}
		s.expectPullError(t, Request{Name: full, ForceResolve: true}, want)
	}
	if n := r.Requests("/blobs/"); n > 0 {
		t.Errorf("requested %d blobs, want 0", n)
	}
}

// layerDigest returns the digest and size of layer n as the registry stores it.
func layerDigest(t *testing.T, img v1.Image, n int) (digest string, size int) {
	t.Helper()
	layers, err := img.Layers()
	if err != nil {
		t.Fatal(err)
	}
	hash, err := layers[n].Digest()
	if err != nil {
		t.Fatal(err)
	}
	bytes, err := layers[n].Size()
	if err != nil {
		t.Fatal(err)
	}
	return hash.String(), int(bytes)
}

// An archive can neither escape its directory nor fill the disk.
func TestHostileArchives(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	outside := t.TempDir()
	for n, c := range []struct {
		files []registry.File
		want  string // expected error; "" for a harmless archive
	}{
		{[]registry.File{{Name: "../../../../../../../.." + outside + "/x", Body: "1"}}, ""},
		{[]registry.File{{Name: "d", Type: '2', Link: outside}, {Name: "d/x", Body: "1"}}, ""},
		{[]registry.File{{Name: "d", Type: '2', Link: "../../../../../../../../../.." + outside}, {Name: "d/x", Body: "1"}}, ""},
		{[]registry.File{{Name: "h", Type: '1', Link: "../../../../../../../../../etc/passwd"}}, "no such file"},
		{[]registry.File{{Name: "h", Type: '1', Link: "/etc/passwd"}}, "no such file"},
		{[]registry.File{{Name: "big", Size: 1 << 55}}, "not enough disk space"},
		{[]registry.File{{Name: ".wh...", Body: ""}}, ""},
		{[]registry.File{{Name: "x", Xattrs: map[string]string{"trusted.overlay.opaque": "y"}}}, ""},
	} {
		q := Request{Name: r.Push(fmt.Sprintf("hostile:%d", n), registry.Image(t, v1.Config{}, registry.Layer(t, c.files...)))}
		if c.want != "" {
			s.expectPullError(t, q, c.want)
			continue
		}
		if _, unpin, err := s.get(t.Context(), q); err == nil {
			unpin()
		}
	}
	if entries, err := os.ReadDir(outside); len(entries) > 0 || err != nil {
		t.Errorf("outside: %v %v", entries, err)
	}
	if s.expectPullError(t, Request{Name: r.Push("junk:1", registry.Image(t, v1.Config{}, registry.LayerOf(t, []byte(strings.Repeat("junk", 1000)))))}, "unpack") == nil {
		t.Error("an invalid layer was accepted")
	}
}

func TestMovedTagIsSeenOnlyByFreshPull(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	one := registry.Image(t, v1.Config{User: "one"}, text(t, "a", "1"))
	full := r.Push("moves:1", one)
	s.mustPull(t, Request{Name: full})
	r.Push("moves:1", registry.Image(t, v1.Config{User: "two"}, text(t, "a", "2")))
	before := r.Requests("")
	if img := s.mustPull(t, Request{Name: full}); img.Run.User != "one" || r.Requests("") != before {
		t.Errorf("pulling a cached image returned user %q after %d requests, want \"one\" and no requests",
			img.Run.User, r.Requests("")-before)
	}
	if img := s.mustPull(t, Request{Name: full, ForceResolve: true}); img.Run.User != "two" {
		t.Errorf("fresh: %q", img.Run.User)
	}
	before = r.Requests("/blobs/")
	if s.mustPull(t, Request{Name: full, ForceResolve: true}); r.Requests("/blobs/") != before {
		t.Error("blobs were fetched again although the image is unchanged")
	}
	digest, err := one.Digest()
	if err != nil {
		t.Fatal(err)
	}
	if img := s.mustPull(t, Request{Name: r.Host + "/moves@" + digest.String()}); img.Run.User != "one" {
		t.Errorf("pull by digest returned the wrong image: %q", img.Run.User)
	}
}

func TestPrivateRegistry(t *testing.T) {
	r := registry.New(t)
	full := r.Push("private/x:1", registry.Image(t, v1.Config{}, text(t, "a", "1")))
	r.RequireAuth("ann:s3cret")
	s := open(t, Config{})
	s.expectPullError(t, Request{Name: full}, "401 Unauthorized by registry "+r.Host+": the repository private/x does not exist, or it needs credentials")
	err := s.expectPullError(t, Request{Name: full, Auth: []byte(registry.DockerConfig(r.Host, "ann:wr0ng"))}, `401 Unauthorized by registry `+r.Host+`: it rejected the credentials of user "ann"`)
	if strings.Contains(err.Error(), "wr0ng") {
		t.Errorf("the error contains the password: %v", err)
	}
	s.expectPullError(t, Request{Name: full, Auth: []byte(`{"auths":{"h":{"auth":"czNjcmV0"}}}`)}, `docker.config of image `)
	s.mustPull(t, Request{Name: full, Auth: []byte(registry.DockerConfig("http://"+r.Host+"/v2/", "ann:s3cret"))})

	file := filepath.Join(t.TempDir(), "config.json")
	if err := os.WriteFile(file, []byte(registry.DockerConfig(r.Host+"/private", "ann:s3cret")), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, auth := range []string{file, "file://" + file, registry.DockerConfig(r.Host, "ann:s3cret")} {
		open(t, Config{Auth: auth}).mustPull(t, Request{Name: full})
	}
	if _, err := Open(Config{Dir: t.TempDir(), Auth: `{"auths":{"h":{"auth":"czNjcmV0"}}}`}, nil); err == nil || strings.Contains(err.Error(), "czNj") {
		t.Errorf("invalid docker_config: got %v, want an error without the credentials", err)
	}
}

func TestDenialOfMisspelledNameDoesNotBlameCredentials(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	right := r.Push("nginx:1", registry.Image(t, v1.Config{}, text(t, "a", "1")))
	r.RequireTokens(registry.Hosting{Account: "ann:s3cret"})
	misspelled := r.Host + "/ngnix:1"
	valid, invalid := []byte(registry.DockerConfig(r.Host, "ann:s3cret")), []byte(registry.DockerConfig(r.Host, "ann:x"))

	s.expectPullError(t, Request{Name: misspelled}, "the repository ngnix does not exist, or it needs credentials")
	s.expectPullError(t, Request{Name: misspelled, Auth: valid},
		`the repository ngnix does not exist, or the credentials of user "ann" give no access`)
	s.expectPullError(t, Request{Name: right, Auth: invalid}, `it rejected the credentials of user "ann"`)
	s.mustPull(t, Request{Name: right, Auth: valid})
}

func TestImagesOnDisk(t *testing.T) {
	dir := t.TempDir()
	img := func(user string) v1.Image { return registry.Image(t, v1.Config{User: user}, text(t, "a", user)) }
	tag, err := name.NewTag("saved:1")
	if err != nil {
		t.Fatal(err)
	}
	if err := tarball.WriteToFile(filepath.Join(dir, "saved:1.tar"), tag, img("archive")); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(dir, "team"), 0o755); err != nil {
		t.Fatal(err)
	}
	for at, ref := range map[string]string{".": "top:2", "team/app": "3", "unnamed": ""} {
		p, err := layout.Write(filepath.Join(dir, at), empty.Index)
		if err == nil && ref == "" {
			err = p.AppendImage(img(ref))
		} else if err == nil {
			err = p.AppendImage(img(ref), layout.WithAnnotations(map[string]string{format.RefAnnotation: ref}))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	p, err := layout.Write(filepath.Join(dir, "index"), empty.Index)
	if err == nil {
		err = p.AppendIndex(mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: img("in an index")}))
	}
	if err != nil {
		t.Fatal(err)
	}
	s := open(t, Config{Registry: dir})
	for text, user := range map[string]string{"saved:1": "archive", "top:2": "top:2", "team/app:3": "3", "unnamed": "", "index": "in an index"} {
		if got := s.mustPull(t, Request{Name: text}); got.Run.User != user {
			t.Errorf("%s: %q", text, got.Run.User)
		}
	}
	s.expectPullError(t, Request{Name: "none"}, "(expected none:latest.tar or an OCI layout)")
	s.expectPullError(t, Request{Name: "unnamed:4"}, "not found in docker_registry")
	s.expectPullError(t, Request{Name: "../../etc/x"}, "image name")
	// An image name that includes a registry is pulled from that registry, not from the directory.
	r := registry.New(t)
	s.mustPull(t, Request{Name: r.Push("x:1", img("r"))})
}

// A Docker Hub mirror stores official images under library/, but a private registry may store them without that prefix.
func TestUnqualifiedNamesUseConfiguredRegistry(t *testing.T) {
	r := registry.New(t)
	img := func(user string) v1.Image { return registry.Image(t, v1.Config{User: user}, text(t, "x", user)) }
	r.Push("library/nginx:1", img("official"))
	r.Push("library/own:1", img("other"))
	r.Push("own:1", img("own"))
	r.Push("team/app:1", img("team"))
	s := open(t, Config{Registry: "http://" + r.Host})
	for text, user := range map[string]string{"nginx:1": "official", "own:1": "own", "team/app:1": "team"} {
		if got := s.mustPull(t, Request{Name: text}); got.Run.User != user {
			t.Errorf("%s: %q", text, got.Run.User)
		}
	}
	s.expectPullError(t, Request{Name: "none:1"}, "image none:1: registry "+r.Host+" has no such image")
	s.expectPullError(t, Request{Name: r.Host + "/nginx:1", ForceResolve: true}, "has no such image")
}

// Harbor and Amazon ECR serve a pull-through cache under a path.
func TestUnqualifiedNamesUseThePrefixOfTheConfiguredRegistry(t *testing.T) {
	r := registry.New(t)
	img := func(user string) v1.Image { return registry.Image(t, v1.Config{User: user}, text(t, "x", user)) }
	official := img("official")
	digest, err := official.Digest()
	if err != nil {
		t.Fatal(err)
	}
	r.Push("docker.io/library/nginx:1", official)
	r.Push("docker.io/team/app:1", img("cached"))
	r.Push("team/app:1", img("outside the prefix"))
	r.RequireTokens(registry.Hosting{})

	s := open(t, Config{Registry: "http://" + r.Host + "/docker.io"})
	for text, user := range map[string]string{
		"nginx:1": "official", "nginx@" + digest.String(): "official", "library/nginx:1": "official",
		"team/app:1": "cached", r.Host + "/team/app:1": "outside the prefix",
	} {
		if got := s.mustPull(t, Request{Name: text}); got.Run.User != user {
			t.Errorf("%s: got the image of %q, want %q", text, got.Run.User, user)
		}
	}
	s.mustPull(t, s.pinnedRequest(t, "nginx:1"))
	if found, err := s.Remove(t.Context(), "team/app:1"); !found || err != nil {
		t.Errorf("Remove() = %v, %v, want the image found", found, err)
	}
}

func TestBadNamesAndResponsesFail(t *testing.T) {
	r, s := registry.New(t), open(t, Config{})
	s.expectPullError(t, Request{Name: "Up:per:case"}, `image name "Up:per:case"`)
	s.expectPullError(t, Request{Name: ""}, `image name ""`)
	s.expectPullError(t, Request{Name: r.Host + "/none:1"}, "has no such image, tag or digest")
	s.expectPullError(t, Request{Name: "127.0.0.1:1/x"}, "connection refused")
	r.Intercept = func(w http.ResponseWriter, q *http.Request) bool {
		if !strings.Contains(q.URL.Path, "/manifests/") {
			return false
		}
		w.Header().Set("Content-Type", "application/vnd.docker.distribution.manifest.v1+prettyjws")
		fmt.Fprint(w, `{"schemaVersion":1}`)
		return true
	}
	s.expectPullError(t, Request{Name: r.Host + "/old:1"}, "schema 1")
	for _, host := range []string{"192.168.1.1:5000", "registry.example"} {
		q, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+host+"/v2/", nil)
		if err != nil {
			t.Fatal(err)
		}
		if answer, err := s.transport.RoundTrip(q); !errors.Is(err, errPlain) {
			t.Errorf("plain HTTP request to %s returned %v, %v, want it rejected", host, answer, err)
		}
	}
}

func TestStalledRegistryTimesOut(t *testing.T) {
	r, s := registry.New(t), open(t, Config{StallTimeout: time.Second})
	img := registry.Image(t, v1.Config{}, text(t, "a", strings.Repeat("x", 1<<16)))
	full := r.Push("slow:1", img)
	digest, size := layerDigest(t, img, 0)
	r.Intercept = func(w http.ResponseWriter, q *http.Request) bool {
		if !strings.HasSuffix(q.URL.Path, digest) {
			return false
		}
		w.Header().Set("Content-Length", fmt.Sprint(size))
		w.WriteHeader(http.StatusOK)
		w.(http.Flusher).Flush()
		<-q.Context().Done()
		return true
	}
	s.expectPullError(t, Request{Name: full}, "stopped sending")
}

func TestOnlyLoopbackMayUsePlainHTTP(t *testing.T) {
	for host, want := range map[string]string{"127.0.0.1:5000": "http", "127.1.2.3:5000": "http", "[::1]:5000": "http", "192.0.2.1:5000": "https", "a.example": "https"} {
		ref, err := (origin{}).parse(host+"/x", nil)
		if err != nil || ref.Context().Scheme() != want {
			t.Errorf("%s: %v, %v", host, ref, err)
		}
	}
}

func TestPathsAreRejectedAsImageNames(t *testing.T) {
	for _, text := range []string{"/srv/images/box", "./box", "../box:1"} {
		if ref, err := (origin{}).parse(text, nil); !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), "docker_registry") {
			t.Errorf("%s: %v, %v", text, ref, err)
		}
	}
}
