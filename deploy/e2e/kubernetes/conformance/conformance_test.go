//go:build conformance

// Package conformance runs Kubernetes's own end-to-end tests on three simulated machines: make test-kubernetes,
// make test-kubernetes-policy and make test-kubernetes-everyday.
package conformance

import (
	"context"
	"flag"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"muster/deploy/e2e/kubernetes/fixture"
	"muster/isolate/isolatetest"
)

var (
	focus = flag.String("focus", ".", "regular expression that selects tests by name")
	procs = flag.Int("procs", 8, "number of tests that run concurrently")
	keep  = flag.Bool("keep", false, "keep the cluster after the run, until the test is interrupted")
)

func TestConformance(t *testing.T) {
	s := suite{labels: "Conformance", focus: *focus}
	s.run(t, startMuster(t, fixture.Config{}), "conformance-report").requirePassed(t, 462)
}

// The SCTP tests need a kernel module that many machines lack.
func TestNetworkPolicy(t *testing.T) {
	s := suite{labels: "Feature: containsAny NetworkPolicy && !(Feature: containsAny SCTPConnectivity)", focus: *focus}
	s.run(t, startMuster(t, fixture.Config{Workers: true}), "network-policy-report").requirePassed(t, 46)
}

// everydayAreas select the tests of TestEveryday by name.
var everydayAreas = map[string]string{
	"Services":           `sig-network\] Services `,
	"Ingress":            `sig-network\] (Default)?Ingress`,
	"persistent volumes": `sig-storage\] (PVC? Protection|PersistentVolumes-local \[LocalVolumeType: dir\])`,
	"StatefulSets":       `sig-apps\] StatefulSet `,
	"disruption budgets": `sig-apps\] DisruptionController `,
	"in-place resize":    `Pod InPlace Resize Container`,
}

// needsHostPathVolume matches the tests that create a hostPath or local PersistentVolume, which muster rejects.
var needsHostPathVolume = regexp.MustCompile(`sig-storage\] (PV Protection|PersistentVolumes-local)`)

// fillsNode matches the tests that give nearly all of a Node's allocatable CPUs to pods. On muster, the node's own tasks
// have some, and a pod that shrinks needs free capacity for its smaller task.
var fillsNode = regexp.MustCompile(`Pod InPlace Resize Container \((scheduler-focused|deferred-resizes)\)`)

// TestEveryday runs tests that are not part of the conformance suite, on muster and on plain Kubernetes. A test that
// passes there must pass on muster, unless it matches needsHostPathVolume or fillsNode.
func TestEveryday(t *testing.T) {
	s := suite{labels: "!Conformance && !Slow && !Disruptive && !Flaky && Feature: isSubsetOf Ingress", focus: *focus}
	if !isPartial() {
		s.focus = strings.Join(slices.Sorted(maps.Values(everydayAreas)), "|")
	}
	var muster, plain results
	t.Run("muster", func(t *testing.T) { muster = s.run(t, startMuster(t, fixture.Config{}), "everyday-report") })
	t.Run("plain", func(t *testing.T) { plain = s.run(t, startPlain(t), "everyday-plain-report") })
	for _, area := range slices.Sorted(maps.Keys(everydayAreas)) {
		names := regexp.MustCompile(everydayAreas[area])
		t.Logf("%-18s  muster: %v  plain: %v", area, muster.matching(names), plain.matching(names))
	}
	if len(plain.passed) == 0 {
		t.Error("no test passed on plain Kubernetes")
	}
	for _, name := range plain.passed {
		if !slices.Contains(muster.passed, name) && !needsHostPathVolume.MatchString(name) && !fillsNode.MatchString(name) {
			t.Errorf("passes only on plain Kubernetes: %s", name)
		}
	}
}

func isPartial() bool { return *focus != "." }

// startMuster creates a Kubernetes cluster on muster.
func startMuster(t *testing.T, cfg fixture.Config) target {
	isolatetest.NeedRoot(t)
	ctx := interruptible(t)
	cfg.Bin, cfg.NodeBinaries, cfg.Dir = binPath(t, "."), binPath(t, nodeBinaries), t.TempDir()
	c, err := fixture.Start(ctx, cfg)
	noError(t, err)
	t.Cleanup(func() { noError(t, c.Stop()) })
	if err := c.Create(ctx, "--min-nodes=3", "--registry-mirror=*="+serveImages(t, c.Switch)); err != nil {
		t.Fatalf("%v\n%s", err, c.Logs())
	}
	return target{c.Client().Host, c.Kubeconfig}
}

// interruptible returns a context that Ctrl-C cancels, so that the test can clean up.
func interruptible(t *testing.T) context.Context {
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	t.Cleanup(stop)
	return ctx
}

// The directories in bin that install-conformance.sh creates.
const (
	nodeBinaries  = "kubernetes-default"
	suiteBinaries = "conformance"
)

func binPath(t *testing.T, name string) string {
	path, err := filepath.Abs("../../../../bin/" + name)
	noError(t, err)
	return path
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
