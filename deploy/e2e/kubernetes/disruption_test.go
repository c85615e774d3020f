//go:build kubernetes

package kubernetes

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/deploy/e2e/kubernetes/fixture"
	"muster/isolate/isolatetest"
)

const smallDisk = 6 << 30

func TestKubernetesKeepsPods(t *testing.T) {
	isolatetest.NeedRoot(t)
	k := startKubernetesFixture(t, fixture.Config{
		Machines: 2, DiskBytes: smallDisk, DaemonArgs: []string{"--resources", "cpus:2;disk:3000"},
	})
	k.check(k.Create(t.Context(), "--min-nodes=2", "--timeout=10m", "--control-plane-constraint=hostname:IS:node1"))
	k.apply(webPod("bystander", "node2", "100m"))
	k.awaitOutput("this is bystander", k.Kubectl, "logs", "bystander")
	k.runSteps([]kubernetesStep{
		{"resize", kubernetesTest.checkResize},
		{"resize of a Guaranteed pod", kubernetesTest.checkGuaranteedResize},
		{"pod fills the disk", kubernetesTest.checkFullDisk},
		{"claim fills the disk", kubernetesTest.checkFullClaim},
		{"drain of etcd's machine", kubernetesTest.checkDrainOrder},
	})
}

func (k kubernetesTest) checkResize() {
	resize := func(cpus string) error {
		_, err := k.Kubectl(k.t.Context(), "patch", "pod/bystander", "--subresource=resize", "-p",
			`{"spec":{"containers":[{"name":"web","resources":{"requests":{"cpu":"`+cpus+`"}}}]}}`)
		return err
	}
	k.run(k.Muster, "role", "quota", "set", "kubernetes", "--limit", "cpus:0.5")
	k.check(resize("270m")) // only the difference fits
	k.awaitOutput("cpus:0.17", k.Muster, "task", "list")
	k.check(resize("900m"))
	k.awaitOutput("the pod keeps cpus:0.27", k.Kubectl, "events", "--for=pod/bystander")
	k.awaitField("270m", "pod/bystander", ".status.containerStatuses[0].allocatedResources.cpu")
	if err := resize("3"); err == nil || !strings.Contains(err.Error(), "allocatable: 2000") {
		k.t.Errorf("a resize beyond the machine's CPUs: got %v, want a rejection that names them", err)
	}

	k.apply(sleeperPod("waiting", "500m", "") + sleeperPod("bound", "500m", "nodeName: node2"))
	k.awaitOutput("needs cpus:0.5", k.Muster, "kubernetes", "show")
	k.t.Log(k.run(k.Muster, "kubernetes", "show"))
	k.awaitOutput("muster has not offered cpus:0.5", k.Kubectl, "events", "--for=pod/bound")
	k.run(k.Kubectl, "delete", "pod/waiting")
	k.awaitField("270m", "pod/bystander", ".spec.containers[0].resources.requests.cpu")
	k.run(k.Muster, "role", "quota", "set", "kubernetes", "--limit", "cpus:4")
}

func (k kubernetesTest) checkGuaranteedResize() {
	k.apply(fmt.Sprintf(`
apiVersion: v1
kind: Pod
metadata: {name: fixed}
spec:
  terminationGracePeriodSeconds: 1
  initContainers: [{name: init, command: ["true"], %[1]s}]
  containers: [{name: a, command: [sleep, 1d], %[1]s}, {name: b, command: [sleep, 1d], %[1]s}]
`, `image: "`+fixture.Busybox+`", resources: {limits: {cpu: 200m, memory: 32Mi}}`))
	k.awaitField("Running", "pod/fixed", ".status.phase")
	k.run(k.Muster, "role", "quota", "set", "kubernetes", "--limit", "mem:800")
	k.run(k.Kubectl, "patch", "pod/fixed", "--subresource=resize", "-p",
		`{"spec":{"containers":[{"name":"a","resources":{"requests":{"memory":"1Gi"},"limits":{"memory":"1Gi"}}}]}}`)
	k.awaitOutput("ResizeReverted", k.Kubectl, "events", "--for=pod/fixed")
	k.awaitField("32Mi 32Mi", "pod/fixed", ".status.containerStatuses[*].resources.limits.memory")
	k.awaitField("0 0", "pod/fixed", ".status.containerStatuses[*].restartCount")
	k.run(k.Kubectl, "delete", "pod/fixed")
}

// fillDisk creates a file in a pod on node2 that leaves 2% of that machine's disk free.
func (k kubernetesTest) fillDisk(pod, file string) {
	k.awaitField("Running", "pod/"+pod, ".status.phase")
	var disk unix.Statfs_t
	k.check(unix.Statfs(k.Machines[1].Daemon.Dir, &disk))
	size := int64(disk.Bavail-disk.Blocks/50) * disk.Bsize
	if size > smallDisk {
		k.t.Fatalf("%s is not on its own file system", k.Machines[1].Daemon.Dir)
	}
	k.run(k.Kubectl, "exec", pod, "--", "fallocate", "-l", fmt.Sprint(size), file)
}

func (k kubernetesTest) awaitDiskPressure(status string) {
	k.awaitField(status, "node/node2", `.status.conditions[?(@.type=="DiskPressure")].status`)
}

func (k kubernetesTest) checkFullDisk() {
	k.apply(sleeperPod("filler", "10m", "nodeName: node2"))
	// The kubelet ranks pods by measurements that can be older than the shortage.
	k.awaitOutput("", k.Kubectl, "exec", "filler", "--", "fallocate", "-l", "104857600", "/tmp/first")
	k.awaitCommand("the first file", k.Kubectl, []string{"get", "--raw", "/api/v1/nodes/node2/proxy/stats/summary"},
		regexp.MustCompile(`"usedBytes": ?104[89]\d{5}\b`).MatchString)
	k.fillDisk("filler", "/tmp/fill")
	k.awaitOutput("low on resource: ephemeral-storage", k.Kubectl, "events", "--for=pod/filler")
	k.awaitField("Failed", "pod/filler", ".status.phase")
	k.awaitDiskPressure("False")
	k.awaitResponse("bystander", "http://bystander.default", "this is bystander")
}

func (k kubernetesTest) checkFullClaim() {
	node := k.taskID("node.node2")
	k.apply(strings.Replace(startCounter, "containers:", "nodeSelector: {kubernetes.io/hostname: node2}\n      containers:", 1))
	k.fillDisk("db-0", "/data/fill")
	k.awaitOutput("node node2 has DiskPressure", k.Muster, "kubernetes", "show")
	k.awaitOutput("claim default/data-db-0 uses", k.Muster, "kubernetes", "show")
	status := k.run(k.Muster, "kubernetes", "show")
	k.t.Log(status)
	k.run(k.Muster, strings.Fields(regexp.MustCompile(`task exec .*/`).FindString(status)+"fill")...)
	k.awaitDiskPressure("False")
	if now := k.taskID("node.node2"); now != node {
		k.t.Errorf("the node %s was replaced by %s", node, now)
	}
}

func (k kubernetesTest) checkDrainOrder() {
	k.run(k.Kubectl, "cordon", "node2")
	k.apply(sleeperDeployment("shop", 3, "10m"))
	k.run(k.Kubectl, "create", "pdb", "shop", "--selector=app=shop", "--min-available=2")
	k.awaitField("3", "pdb/shop", ".status.currentHealthy")
	k.run(k.Kubectl, "uncordon", "node2")
	k.run(k.Muster, "node", "drain", "node1")
	k.awaitCommand("no node on node1", k.Muster, []string{"task", "list"}, func(out string) bool {
		return !strings.Contains(out, "node.node1")
	})
	k.awaitOutput("etcd: waiting for node node1", k.Muster, "kubernetes", "show")
	k.t.Log(k.run(k.Muster, "kubernetes", "show"))
	tasks := k.run(k.Muster, "task", "list")
	if moved := regexp.MustCompile(`pod.default_shop.*RUNNING +node2`).FindAllString(tasks, -1); len(moved) != 3 {
		k.t.Errorf("%d pods had moved when etcd stopped, want 3:\n%s", len(moved), tasks)
	}
}
