//go:build conformance

// Package conformance runs Kubernetes's own end-to-end tests on three simulated machines: make test-kubernetes and
// make test-kubernetes-policy.
package conformance

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"muster/deploy/e2e/kubernetes/fixture"
	"muster/deploy/e2e/kubernetes/testimage"
	"muster/isolate/isolatetest"
)

var (
	focus = flag.String("focus", ".", "regular expression that selects tests by name")
	procs = flag.Int("procs", 8, "number of tests that run concurrently")
	keep  = flag.Bool("keep", false, "keep the cluster after the run, until the test is interrupted")
)

func TestConformance(t *testing.T) {
	runSuite(t, "Conformance", "conformance-report", fixture.Config{})
}

// The SCTP tests need a kernel module that many machines lack.
func TestNetworkPolicy(t *testing.T) {
	runSuite(t, "Feature: containsAny NetworkPolicy && !(Feature: containsAny SCTPConnectivity)",
		"network-policy-report", fixture.Config{Secured: true})
}

// runSuite runs the tests that match a Ginkgo label filter, and writes their results to the directory report in bin.
func runSuite(t *testing.T, labels, report string, cfg fixture.Config) {
	isolatetest.NeedRoot(t)
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	bin, err := filepath.Abs("../../../../bin")
	noError(t, err)
	suite := filepath.Join(bin, "conformance")

	cfg.Bin, cfg.NodeBinaries, cfg.Dir = bin, suite, t.TempDir()
	c, err := fixture.Start(ctx, cfg)
	noError(t, err)
	defer func() {
		if *keep {
			t.Log("the cluster runs until you press Ctrl-C")
			<-ctx.Done()
		}
		noError(t, c.Stop())
	}()
	if err := c.Create(ctx, "--min-nodes=3", "--registry-mirror=*="+serveImages(t, c, suite)); err != nil {
		t.Fatalf("%v\n%s", err, c.Logs())
	}
	t.Logf("to inspect the cluster: nsenter --net=%s %s/kubectl --kubeconfig=%s get pods -A",
		c.Client().Namespace, suite, c.Kubeconfig)

	// Ginkgo runs the tests that are marked as serial last, one at a time.
	ginkgo := c.Command(filepath.Join(suite, "ginkgo"), "--label-filter="+labels, "--focus="+*focus,
		fmt.Sprint("--procs=", *procs), "--timeout=4h", "--fail-on-empty", "--no-color", "--silence-skips",
		filepath.Join(suite, "e2e.test"), "--", "--provider=skeleton", "--disable-log-dump",
		"--report-dir="+filepath.Join(bin, report))
	ginkgo.Env = append(ginkgo.Env, "GOPROXY=off") // Ginkgo runs `go list`, which would hang without a network
	ginkgo.Stdout, ginkgo.Stderr = os.Stdout, os.Stderr
	ginkgo.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	noError(t, c.Client().Do(ginkgo.Start))
	defer context.AfterFunc(ctx, func() { _ = syscall.Kill(-ginkgo.Process.Pid, syscall.SIGINT) })() // it may have exited
	noError(t, ginkgo.Wait())
}

// serveImages starts an image registry with the suite's images, and returns the URL at which the machines reach it.
func serveImages(t *testing.T, c *fixture.Cluster, suite string) string {
	handler := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	local := httptest.NewServer(handler)
	defer local.Close()
	images, err := testimage.Conformance(suite)
	noError(t, err)
	for repository, image := range images {
		tag, err := name.NewTag(local.Listener.Addr().String() + "/" + repository)
		noError(t, err)
		noError(t, remote.Write(tag, image))
	}

	server := &httptest.Server{Config: &http.Server{Handler: handler}}
	noError(t, c.Switch.Do(func() (err error) {
		server.Listener, err = net.Listen("tcp", fixture.SwitchAddress+":5000")
		return err
	}))
	server.Start()
	t.Cleanup(server.Close)
	return server.URL
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
