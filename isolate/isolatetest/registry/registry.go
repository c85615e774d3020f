package registry

import (
	"archive/tar"
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	ggcr "github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/isolate/isolatetest"
)

// Registry serves images on loopback.
type Registry struct {
	Host string // host:port, as used in image names
	// Intercept, if set, may handle a request itself, and reports whether it did. Set it before the first request.
	Intercept func(w http.ResponseWriter, r *http.Request) bool

	t      testing.TB
	server *httptest.Server

	mu       sync.Mutex
	requests []string // method and path of each request, except those from Push
	guard    string   // required user:password; "" if there is no authentication

	hosting      *Hosting // nil unless tokens are required
	generation   int      // of the valid tokens and signed URLs
	repositories map[string]bool
}

// New starts a registry that is stopped when the test ends.
func New(t testing.TB) *Registry {
	t.Helper()
	r := &Registry{t: t, repositories: map[string]bool{}}
	inner := ggcr.New(ggcr.Logger(log.New(io.Discard, "", 0)))
	r.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.Header.Get("User-Agent") != pusher && r.answered(w, q) {
			return
		}
		inner.ServeHTTP(w, q)
	}))
	t.Cleanup(r.server.Close)
	r.Host = strings.TrimPrefix(r.server.URL, "http://")
	return r
}

const pusher = "test-pusher go-containerregistry"

func (r *Registry) answered(w http.ResponseWriter, q *http.Request) bool {
	r.mu.Lock()
	r.requests = append(r.requests, q.Method+" "+q.URL.Path)
	guard := r.guard
	r.mu.Unlock()
	if guard != "" && q.Header.Get("Authorization") != "Basic "+base64.StdEncoding.EncodeToString([]byte(guard)) {
		w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
		w.WriteHeader(http.StatusUnauthorized)
		return true
	}
	if r.checkToken(w, q) {
		return true
	}
	return r.Intercept != nil && r.Intercept(w, q)
}

// RequireAuth makes the registry require authentication. account has the form user:password.
func (r *Registry) RequireAuth(account string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.guard = account
}

// Requests returns the number of requests so far whose method and path contain text.
func (r *Registry) Requests(text string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := 0
	for _, a := range r.requests {
		if strings.Contains(a, text) {
			n++
		}
	}
	return n
}

// Push uploads an image and returns its full name. The repository argument includes the tag.
func (r *Registry) Push(repository string, img v1.Image) string {
	r.t.Helper()
	return r.put(repository, func(ref name.Reference) error { return remote.Write(ref, img, remote.WithTransport(push{})) })
}

// PushIndex is like Push, but uploads an image index.
func (r *Registry) PushIndex(repository string, index v1.ImageIndex) string {
	r.t.Helper()
	return r.put(repository, func(ref name.Reference) error { return remote.WriteIndex(ref, index, remote.WithTransport(push{})) })
}

func (r *Registry) put(repository string, write func(name.Reference) error) string {
	r.t.Helper()
	full := r.Host + "/" + repository
	ref, err := name.ParseReference(full)
	if err == nil {
		err = write(ref)
	}
	if err != nil {
		r.t.Fatal(err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.repositories[ref.Context().RepositoryStr()] = true
	return full
}

// push is an HTTP transport that marks the requests made by Push, so that they are not counted.
type push struct{}

func (push) RoundTrip(q *http.Request) (*http.Response, error) {
	q.Header.Set("User-Agent", pusher)
	return http.DefaultTransport.RoundTrip(q)
}

// File is an entry of a layer. Its Type defaults to a regular file.
type File struct {
	Name, Body, Link string
	Type             byte
	Mode             int64
	UID, GID         int
	Size             int64 // if set, the header declares this size instead of len(Body)
	Xattrs           map[string]string
	Major, Minor     int64
}

// Tar returns a tar archive of files.
func Tar(t testing.TB, files ...File) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, f := range files {
		h := &tar.Header{Name: f.Name, Linkname: f.Link, Typeflag: f.Type, Mode: f.Mode, Uid: f.UID, Gid: f.GID,
			Size: int64(len(f.Body)), Devmajor: f.Major, Devminor: f.Minor, Format: tar.FormatPAX, PAXRecords: map[string]string{}}
		for k, v := range f.Xattrs {
			h.PAXRecords["SCHILY.xattr."+k] = v
		}
		if f.Type == 0 {
			h.Typeflag = tar.TypeReg
		}
		if f.Mode == 0 {
			h.Mode = 0o755
		}
		if f.Size != 0 {
			h.Size = f.Size
		}
		if err := w.WriteHeader(h); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write([]byte(f.Body)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Flush(); err != nil && !strings.Contains(err.Error(), "missed writing") {
		t.Fatal(err)
	}
	b.Write(make([]byte, 1024)) // end-of-archive marker, written even if a header has a false size
	return b.Bytes()
}

// Layer returns a layer that contains files.
func Layer(t testing.TB, files ...File) v1.Layer {
	t.Helper()
	return LayerOf(t, Tar(t, files...))
}

// LayerOf returns a layer with arbitrary content.
func LayerOf(t testing.TB, body []byte) v1.Layer {
	t.Helper()
	l, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil })
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// Image returns an image for this machine's platform.
func Image(t testing.TB, config v1.Config, layers ...v1.Layer) v1.Image {
	t.Helper()
	img, err := mutate.AppendLayers(empty.Image, layers...)
	if err == nil {
		img, err = mutate.ConfigFile(img, configOf(img, config, t))
	}
	if err != nil {
		t.Fatal(err)
	}
	return img
}

func configOf(img v1.Image, config v1.Config, t testing.TB) *v1.ConfigFile {
	c, err := img.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	c = c.DeepCopy()
	c.Config, c.OS, c.Architecture = config, "linux", runtime.GOARCH
	return c
}

// LookImage returns an image that contains isolatetest.BuildLook as /look, with the given layers on top.
func LookImage(t testing.TB, config v1.Config, above ...v1.Layer) v1.Image {
	t.Helper()
	base := Layer(t, File{Name: "look", Body: string(isolatetest.BuildLook(t))})
	return Image(t, config, append([]v1.Layer{base}, above...)...)
}

// DockerConfig returns a Docker config that holds credentials for host. account has the form user:password.
func DockerConfig(host, account string) string {
	return fmt.Sprintf(`{"auths":{%q:{"auth":%q}}}`, host, base64.StdEncoding.EncodeToString([]byte(account)))
}
