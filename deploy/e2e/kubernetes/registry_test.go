//go:build kubernetes

package kubernetes

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/e2e/kubernetes/fixture"
	"muster/deploy/e2e/kubernetes/testimage"
	"muster/isolate/isolatetest"
)

const (
	plainRegistry   = fixture.SwitchAddress + ":5001"
	privateRegistry = fixture.SwitchAddress + ":5002" // has its own CA, and requires a password
)

var registryDaemonArgs = []string{
	"--insecure-registries", plainRegistry,
	"--docker-config", `{"auths": {"` + privateRegistry + `": {"username": "ann", "password": "secret"}}}`,
}

func TestKubernetesPrivateRegistries(t *testing.T) {
	isolatetest.NeedRoot(t)
	pair := writeSelfSignedPair(t, "registry.test")
	t.Setenv("SSL_CERT_FILE", pair)
	startKubernetes(t, 1, registryDaemonArgs...).checkPrivateRegistries(pair)
}

func (k kubernetesTest) checkPrivateRegistries(pair string) {
	k.serveRegistries(pair)
	pod := func(name, host string) string {
		return strings.Replace(webPod(name, "node1", "10m"), fixture.Busybox, host+"/app:1", 1)
	}
	k.apply(pod("plain", plainRegistry) + pod("private", privateRegistry))
	k.awaitOutput("this is plain", k.Kubectl, "logs", "plain")
	k.awaitOutput("this is private", k.Kubectl, "logs", "private")
	const absent = fixture.SwitchAddress + ":5003"
	k.run(k.Muster, "kubernetes", "upgrade", "--registry-mirror", absent+"=http://"+plainRegistry)
	k.apply(pod("mirrored", absent))
	k.awaitResponse("mirrored", "http://plain", "this is plain") // which a drain would have stopped
}

func (k kubernetesTest) serveRegistries(pair string) {
	handler, archive := registry.New(registry.Logger(log.New(io.Discard, "", 0))), filepath.Join(k.t.TempDir(), "app.tar")
	local := httptest.NewServer(handler)
	defer local.Close()
	k.check(testimage.WriteBusybox(archive, "app:1"))
	image, err := tarball.ImageFromPath(archive, nil)
	k.check(err)
	tag, err := name.NewTag(local.Listener.Addr().String() + "/app:1")
	k.check(err)
	k.check(remote.Write(tag, image))
	certificate, err := tls.LoadX509KeyPair(pair, pair)
	k.check(err)

	listen := func(address string, h http.HandlerFunc) *httptest.Server {
		s := &httptest.Server{Config: &http.Server{Handler: h}, TLS: &tls.Config{Certificates: []tls.Certificate{certificate}}}
		k.check(k.Switch.Do(func() (err error) { s.Listener, err = net.Listen("tcp", address); return err }))
		k.t.Cleanup(s.Close)
		return s
	}
	listen(plainRegistry, handler.ServeHTTP).Start()
	listen(privateRegistry, func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password == "secret" {
			handler.ServeHTTP(w, r)
			return
		}
		w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
		w.WriteHeader(http.StatusUnauthorized)
	}).StartTLS()
}
