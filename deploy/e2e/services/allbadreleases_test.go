//go:build release

package services

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"testing"

	"muster/deploy/e2e"
)

func TestBadReleasesFailEveryDeployingCommand(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	deployBadReleases(t,
		release{name: "crash", command: "exit 3", cause: "status 3"},
		crashesLater,
		release{name: "oom", command: "exec busybox dd if=/dev/zero of=/dev/null bs=200M", cause: "Memory limit"},
		release{name: "unhealthy", check: "exit 5", cause: "not healthy after"},
		release{name: "image", image: startEmptyRegistry(t) + "/missing", cause: "has no such image"},
		release{name: "size", cpus: 100, cause: "cpus"},
	)
}

// startEmptyRegistry starts an image registry in the test's network namespace. Groups may not pull from 127.0.0.1.
func startEmptyRegistry(t *testing.T) (address string) {
	const ip = "192.168.77.1"
	e2e.NoError(t, exec.Command("ip", "addr", "add", ip+"/32", "dev", "lo").Run())
	listener, err := net.Listen("tcp", ip+":0")
	e2e.NoError(t, err)

	routes := http.NewServeMux()
	routes.HandleFunc("/v2/{$}", func(http.ResponseWriter, *http.Request) {})
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: routes}}
	server.Start()
	t.Cleanup(server.Close)
	t.Setenv("MUSTER_INSECURE_REGISTRIES", listener.Addr().String())
	return listener.Addr().String()
}
