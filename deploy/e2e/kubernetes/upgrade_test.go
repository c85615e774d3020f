//go:build kubernetes

package kubernetes

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/e2e/kubernetes/fixture"
	"muster/deploy/release"
	"muster/isolate/isolatetest"
)

func TestKubernetesOfLastReleaseKeepsItsPods(t *testing.T) {
	isolatetest.NeedRoot(t)
	k := startKubernetesFixture(t, fixture.Config{Machines: 2, Muster: e2e.Release(t, release.Last)})
	k.check(k.Create(t.Context(), "--min-nodes", "2"))
	k.startWebPods()
	k.checkTraffic()
	tasks := []string{k.taskID("node.node1"), k.taskID("node.node2"), k.taskID("pod.default_one"), k.taskID("pod.default_two")}
	for _, m := range k.Machines {
		k.check(k.UpgradeDaemon(m))
		_, err := k.AwaitLeader(t.Context())
		k.check(err)
		k.checkTraffic()
	}
	k.apply(webPod("later", "node1", "10m"))
	k.awaitResponse("two", "http://later", "this is later")

	k.awaitOutput("", k.Muster, "kubernetes", "upgrade", "--expose", "all")
	k.run(k.Kubectl, "expose", "pod", "two", "--name=public", "--type=LoadBalancer", "--port=8088", "--target-port=8080")
	k.awaitResponse("one", "http://"+k.Machines[0].Address+":8088", "this is two")
	k.checkTraffic()
	for _, id := range tasks {
		k.awaitOutput(id, k.Muster, "task", "list")
	}
}

// The steps are those of kubernetes.md. install-earlier.sh provides the binaries.
func TestKubernetesUpgradesFromTheEarlierDefault(t *testing.T) {
	isolatetest.NeedRoot(t)
	binaries := func(version string) string { return filepath.Join(filepath.Dir(e2e.Binary), "kubernetes-"+version) }
	cfg := fixture.Config{Machines: 2, Muster: e2e.Release(t, release.Last), NodeBinaries: binaries("1.34.3")}
	k := startKubernetesFixture(t, cfg)
	k.check(k.Create(t.Context(), "--min-nodes", "2"))
	k.run(k.Kubectl, "create", "secret", "generic", "kept", "--from-literal=key=value")
	k.apply(startCounter)
	k.awaitOutput("1 /data/starts", k.Kubectl, "logs", "db-0")
	for _, m := range k.Machines {
		k.check(k.UpgradeDaemon(m))
		_, err := k.AwaitLeader(t.Context())
		k.check(err)
	}
	k.awaitOutput("ready", k.Muster, "kubernetes", "list")

	_, err := k.Muster(t.Context(), "kubernetes", "upgrade", "--from", binaries("default"))
	if err == nil || !strings.Contains(err.Error(), "1.35") {
		t.Fatalf("an upgrade that skips two minor versions: got %v, want an error that names the next one", err)
	}

	for _, version := range []string{"1.35.12", "1.36.8", "default"} {
		mark := "before-" + version
		k.awaitOutput("", k.Kubectl, "exec", "db-0", "--", "sh", "-c", "echo "+mark+" >/data/mark")
		out, err := k.Muster(t.Context(), "kubernetes", "upgrade", "--from", binaries(version), "--timeout=10m")
		k.check(err)
		t.Log(out)

		kubelet, err := k.Client().Run(t.Context(), k.Command(filepath.Join(binaries(version), "kubelet"), "--version"))
		k.check(err)
		want := strings.TrimSpace(strings.TrimPrefix(kubelet, "Kubernetes "))
		k.awaitOutput(fmt.Sprintf(`"gitVersion": %q`, want), k.Kubectl, "get", "--raw", "/version")
		k.awaitField(want+" "+want, "nodes", ".items[*].status.nodeInfo.kubeletVersion")
		k.awaitField("dmFsdWU=", "secret/kept", ".data.key")
		k.awaitOutput(mark, k.Kubectl, "exec", "db-0", "--", "cat", "/data/mark")
	}
	k.startWebPods()
	k.checkTraffic()
}
