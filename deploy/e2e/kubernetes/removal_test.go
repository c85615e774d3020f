//go:build kubernetes

package kubernetes

import (
	"context"
	"testing"
	"time"

	"muster/deploy/e2e/kubernetes/fixture"
	"muster/isolate/isolatetest"
)

func TestKubernetesWatchesCloseAfterANodeIsRemoved(t *testing.T) {
	isolatetest.NeedRoot(t)
	k := startKubernetesFixture(t, fixture.Config{Machines: 2, Workers: true})
	k.check(k.Create(t.Context(), "--publish=6443"))
	k.awaitOutput("muster-removed-members", k.Kubectl, "get", "configmaps", "-n", "kube-system")
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	k.run(k.Muster, "node", "rm", "node2", "--force")
	// The old API server runs until its replacement is ready.
	out, err := k.Kubectl(ctx, "get", "--raw", "/api/v1/namespaces?watch=true&timeoutSeconds=86400")
	if err != nil || out == "" {
		t.Fatalf("the watch was not closed: %q, %v", out, err)
	}
	k.awaitOutput("ok", k.Kubectl, "get", "--raw", "/readyz")
}
