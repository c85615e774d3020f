package image

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"muster/isolate"
	"muster/isolate/isolatetest/registry"
	"muster/offers/mesos"
)

// Cloud tokens expire within hours, and are renewed by rewriting the file or through a credential helper.
func TestCredentialsAreReloadedForEachPull(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "config.json")
	write := func(name, text string, mode os.FileMode) {
		t.Helper()
		if err := os.WriteFile(name, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
	}
	write(file, `{"auths":{"a.example":{"username":"ann","password":"old"}}}`, 0o600)
	s := open(t, Config{Auth: file})
	write(file, "\uFEFF"+`{"auths":{"a.example":{"username":"ann","password":"new"}},"credHelpers":{"https://b.example":"made-up"}}`, 0o600)
	write(filepath.Join(dir, "docker-credential-made-up"), "#!/bin/sh\nread -r server\necho \"{\\\"Username\\\":\\\"bob\\\",\\\"Secret\\\":\\\"of $server\\\"}\"\n", 0o700)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	for registry, want := range map[string]authn.AuthConfig{
		"a.example": {Username: "ann", Password: "new"}, "b.example": {Username: "bob", Password: "of https://b.example"},
	} {
		if got, _ := s.credentialsFor(t.Context(), registry).of(registry + "/x"); got != want {
			t.Errorf("%s: got outdated credentials for %q", registry, got.Username)
		}
	}

	shared, err := s.RegistrySettings(t.Context())
	if err != nil || shared.Auths["a.example"].Password != "new" || shared.Auths["b.example"].Username != "bob" {
		t.Errorf("credentials for executors: got %v, %v", shared.Auths, err)
	}

	// A credential helper takes precedence over the "auths" section. For Docker Hub, the helper is queried with the
	// same server name that `docker login` uses.
	write(file, `{"auths":{"a.example":{"username":"ann","password":"old"}},"credsStore":"made-up"}`, 0o600)
	for registry, want := range map[string]string{
		"a.example": "of a.example", "index.docker.io": "of https://index.docker.io/v1/",
	} {
		if got, _ := s.credentialsFor(t.Context(), registry).of(registry + "/x"); got.Password != want {
			t.Errorf("%s: password %q, want %q", registry, got.Password, want)
		}
	}
}

func TestRetryAfterAcceptsSecondsAndDates(t *testing.T) {
	for text, want := range map[string]time.Duration{"120": 2 * time.Minute, "": 30 * time.Second, "Mon, 02 Jan 2006 15:04:05 GMT": 0} {
		if got := retryAfter(http.Header{"Retry-After": {text}}); got != want {
			t.Errorf("%q: %v, want %v", text, got, want)
		}
	}
}

func TestParseSignalAcceptsImageFormats(t *testing.T) {
	for text, want := range map[string]int{"": 0, "SIGQUIT": 3, "quit": 3, "15": 15, "SIGRTMIN+3": 37, "SIGFLY": -1, "65": -1, "SIGRTMIN+x": -1} {
		if got, err := parseSignal(text); (err != nil) != (want < 0) || err == nil && got != want {
			t.Errorf("%q: %d, %v", text, got, err)
		}
	}
}

// The Docker parameters that the PaaSTA framework sets on its tasks are accepted.
func TestPaaSTADockerParametersAreAccepted(t *testing.T) {
	c := &mesos.ContainerInfo{Type: mesos.ContainerInfo_DOCKER.Enum(), Docker: &mesos.ContainerInfo_DockerInfo{}}
	for _, p := range [][2]string{
		{"memory-swap", "1024m"}, {"cpu-period", "100000"}, {"cpu-quota", "1000000"}, {"label", "paasta_service=x"}, {"init", "true"}, {"cap-drop", "SETPCAP"},
		{"log-driver", "json-file"}, {"log-opt", "max-size=10m"}, {"stop-signal", "SIGINT"},
	} {
		c.Docker.Parameters = append(c.Docker.Parameters, &mesos.Parameter{Key: &p[0], Value: &p[1]})
	}
	o, err := parseDockerInfo(c)
	if err != nil {
		t.Fatal(err)
	}
	if got := o.limits(nil)["cpus"]; got != 10 || o.stopSignal != "SIGINT" {
		t.Errorf("%v CPUs, %+v", got, o)
	}
	if got := o.limits(map[string]float64{"cpus": 2})["cpus"]; got != 2 {
		t.Errorf("the task's own CPU limit changed to %v, want 2", got)
	}
}

// Marathon tasks pass image registry credentials as a Docker config file among their URIs.
func TestDockerConfigIsReadFromTaskURIs(t *testing.T) {
	file := filepath.Join(t.TempDir(), "docker.tar.gz")
	f, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	const config = `{"https://registry.example/v1/":{"auth":"YW5uOnMzY3JldA==","email":"ann@example.org"}}`
	z := gzip.NewWriter(f)
	w := tar.NewWriter(z)
	if err := errors.Join(w.WriteHeader(&tar.Header{Name: "./.docker/config.json", Mode: 0o600, Size: int64(len(config))}), func() error {
		_, err := w.Write([]byte(config))
		return err
	}(), w.Close(), z.Close(), f.Close()); err != nil {
		t.Fatal(err)
	}
	uris := func(values ...string) *isolate.Spec {
		c := &mesos.CommandInfo{}
		for _, v := range values {
			c.Uris = append(c.Uris, &mesos.CommandInfo_URI{Value: &v})
		}
		return &isolate.Spec{Command: c, User: strconv.Itoa(os.Geteuid())}
	}
	if got := string(dockerConfigFromURIs(uris("http://x/docker.tar.gz", "/nonexistent/docker.tar.gz", "file://"+file))); got != config {
		t.Errorf("%q", got)
	}
	if got := dockerConfigFromURIs(uris("http://x/docker.tar.gz", "/etc/passwd")); got != nil {
		t.Errorf("%q", got)
	}
}

// An on-premises registry often has its token service at a private address.
func TestTokenServiceAtListedPrivateAddressIsAllowed(t *testing.T) {
	r := registry.New(t)
	image := r.Push("guarded", registry.Image(t, v1.Config{}, users(t)))
	tokens := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"token":"t"}`)) }))
	defer tokens.Close()
	r.Intercept = func(w http.ResponseWriter, q *http.Request) bool {
		if q.Header.Get("Authorization") == "Bearer t" {
			return false
		}
		w.Header().Set("WWW-Authenticate", `Bearer realm="`+tokens.URL+`/token",service="x"`)
		w.WriteHeader(http.StatusUnauthorized)
		return true
	}
	for at, want := range map[string]bool{strings.TrimPrefix(tokens.URL, "http://"): true, "10.0.0.1:5001": false} {
		s := open(t, Config{Insecure: []string{at}})
		_, unpin, err := s.get(t.Context(), Request{Name: image})
		if (err == nil) != want {
			t.Errorf("with %s: %v", at, err)
		}
		if err == nil {
			unpin()
		}
	}
}

func TestRegistrySettingsDistinguishHelperFailureFromLogout(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	for name, script := range map[string]string{
		"down": "exit 1", "out": "echo credentials not found in native keychain; exit 1", "empty": "echo {}",
	} {
		if err := os.WriteFile(filepath.Join(dir, "docker-credential-"+name), []byte("#!/bin/sh\n"+script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	s := open(t, Config{Auth: `{"auths":{},"credHelpers":{"a.example":"down","b.example":"out","c.example":"empty"}}`})
	if got, err := s.RegistrySettings(t.Context()); err != nil || strings.Join(got.Unavailable, " ") != "a.example" {
		t.Errorf("unavailable: got %v, %v, want a.example", got.Unavailable, err)
	}
}

func TestShmSizeIsParsedAsInDocker(t *testing.T) {
	for text, want := range map[string]uint32{
		"1": 1, "64m": 64, "2GB": 2048, "1.5g": 1536, "8589934592": 8192,
		"": 0, "0": 0, "-1m": 0, "NaN m": 0, "4194304g": 0, "1e30g": 0, // rejected
	} {
		o := options{container: &mesos.ContainerInfo{}}
		if err := o.setShm(text); o.linux().GetShmSize() != want || (err != nil) != (want == 0) {
			t.Errorf("%q: got %d MB, %v, want %d MB", text, o.linux().GetShmSize(), err, want)
		}
	}
}
