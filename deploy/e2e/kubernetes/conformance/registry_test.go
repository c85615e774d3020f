//go:build conformance

package conformance

import (
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"muster/deploy/e2e/kubernetes/fixture"
	"muster/deploy/e2e/kubernetes/testimage"
	"muster/deploy/testbed/hosts"
)

// serveImages starts an image registry with the suite's images, and returns the URL at which the machines reach it.
func serveImages(t *testing.T, sw *hosts.Host) string {
	handler := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	local := httptest.NewServer(handler)
	defer local.Close()
	images, err := testimage.Conformance(binPath(t, suiteBinaries))
	noError(t, err)
	for repository, image := range images {
		tag, err := name.NewTag(local.Listener.Addr().String() + "/" + repository)
		noError(t, err)
		noError(t, remote.Write(tag, image))
	}

	server := &httptest.Server{Config: &http.Server{Handler: handler}}
	noError(t, sw.Do(func() (err error) {
		server.Listener, err = net.Listen("tcp", fixture.SwitchAddress+":5000")
		return err
	}))
	server.Start()
	t.Cleanup(server.Close)
	return server.URL
}
