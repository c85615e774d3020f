//go:build kubernetes

package kubernetes

import (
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
		k.awaitOutput(id, k.Muster, "tasks")
	}
}
