//go:build kubernetes

package kubernetes

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/e2e/kubernetes/fixture"
	"muster/isolate/isolatetest"
)

func TestKubernetesNodesAreDurable(t *testing.T) {
	isolatetest.NeedRoot(t)
	k := startKubernetesMachines(t, 2)
	k.check(k.Create(t.Context(), "--control-plane-constraint", "hostname:IS:node1"))
	k.runSteps([]kubernetesStep{
		{"a node on every machine", kubernetesTest.checkAllMachines},
		{"workload", kubernetesTest.startDurableWorkload},
		{"power cut", kubernetesTest.checkPowerCut},
		{"graceful restart", kubernetesTest.checkGracefulRestart},
		{"idle period", kubernetesTest.checkIdlePeriod},
		{"damaged state", kubernetesTest.checkDamagedState},
		{"drain", kubernetesTest.checkDrainKeepsCordon},
		{"deletion", kubernetesTest.checkStateRemoval},
	})
}

const cachedImage = "cached:1"

func (k kubernetesTest) checkAllMachines() {
	const workload = `---
{apiVersion: apps/v1, kind: %s, metadata: {name: %s}, spec: {selector: {matchLabels: {app: %[2]s}},
  template: {metadata: {labels: {app: %[2]s}}, spec: %s}, %s}}
`
	spread := `topologySpreadConstraints: [{maxSkew: 1, topologyKey: muster/agent, whenUnsatisfiable: DoNotSchedule, ` +
		`labelSelector: {matchLabels: {app: spread}}}]`
	k.apply(fmt.Sprintf(workload, "DaemonSet", "daemon", sleeperSpec("10m", ""), "") +
		fmt.Sprintf(workload, "Deployment", "spread", sleeperSpec("10m", spread), "replicas: 2"))
	k.awaitField("2", "daemonset/daemon", ".status.numberReady")
	for _, node := range []string{"node1", "node2"} {
		k.awaitOutput(node, k.Kubectl, "get", "pods", "--selector=app=spread", "-o", "wide")
	}
	k.run(k.Kubectl, "delete", "deployment/spread")
}

// startDurableWorkload runs a Job, and a pod without a controller that counts its starts in an emptyDir and a claim.
func (k kubernetesTest) startDurableWorkload() {
	k.apply(fmt.Sprintf(`---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}}
---
apiVersion: v1
kind: Pod
metadata: {name: bare}
spec:
  nodeSelector: {kubernetes.io/hostname: node2}
  volumes: [{name: scratch, emptyDir: {}}, {name: data, persistentVolumeClaim: {claimName: data}}]
  containers:
  - name: c
    image: %[1]s
    command: [sh, -c, "trap 'echo -n T | tee -a /a/f /b/f; exit' TERM; echo -n S | tee -a /a/f /b/f; sleep 9999 & wait"]
    volumeMounts: [{name: scratch, mountPath: /a}, {name: data, mountPath: /b}]
---
{apiVersion: batch/v1, kind: Job, metadata: {name: report}, spec: {template: {spec: {restartPolicy: Never,
  nodeSelector: {kubernetes.io/hostname: node2}, containers: [{name: c, image: %[1]q, command: [echo, finished]}]}}}}
`, fixture.Busybox))
	k.awaitField("1", "job/report", ".status.succeeded")
	k.awaitField("Running", "pod/bare", ".status.phase")
	k.run(k.Muster, k.ctrOnNode2("images", "tag", "docker.io/library/"+fixture.Busybox, "local.test/"+cachedImage)...)
	k.run(k.Kubectl, "label", "node/node2", "team=a")
	k.run(k.Kubectl, "taint", "nodes", "node2", "dedicated=a:NoSchedule")
	k.run(k.Kubectl, "cordon", "node2")
	k.awaitBarePod("S")
	e2e.Await(k.t, "the state to be synced", func() bool { return len(nodeStateFiles(k.Machines[1], "intact")) == 1 })
}

func (k kubernetesTest) ctrOnNode2(args ...string) []string {
	return append([]string{"task", "exec", k.taskID("node.node2"), "--", "ctr", "--namespace=k8s.io"}, args...)
}

// awaitBarePod waits for a history of starts (S) and SIGTERMs (T).
func (k kubernetesTest) awaitBarePod(history string) {
	k.awaitCommand(history, k.Kubectl, []string{"exec", "bare", "--", "cat", "/a/f", "/b/f"},
		func(out string) bool { return out == history+history })
	k.awaitOutput("pod.default_bare", k.Muster, "task", "list")
	k.awaitField("True", "pod/bare", `.status.conditions[?(@.type=="Ready")].status`)
	k.awaitNodeSettings()
}

func (k kubernetesTest) awaitNodeSettings() {
	k.awaitField("a", "node/node2", ".metadata.labels.team")
	k.awaitField("true", "node/node2", ".spec.unschedulable")
	k.awaitField("dedicated node.kubernetes.io/unschedulable", "node/node2", ".spec.taints[*].key")
}

func (k kubernetesTest) checkLogsAndImages() {
	k.awaitOutput("finished", k.Kubectl, "logs", "job/report")
	k.awaitOutput(cachedImage, k.Muster, k.ctrOnNode2("images", "list")...)
}

func (k kubernetesTest) checkPowerCut() {
	k.check(k.CutPower(k.Machines[1]))
	k.check(k.Machines[1].Daemon.Start())
	k.awaitBarePod("SS")
	k.checkLogsAndImages()
}

func (k kubernetesTest) checkGracefulRestart() {
	k.run(k.Muster, "task", "stop", k.taskID("node.node2"))
	k.awaitBarePod("SSTS")
	k.checkLogsAndImages()
}

func (k kubernetesTest) checkIdlePeriod() {
	k.run(k.Muster, "kubernetes", "upgrade", "--min-nodes", "0", "--node-idle", "2s")
	k.awaitField("node2", "nodes", ".items[*].metadata.name")
}

func nodeStateFiles(m *fixture.Machine, name string) (files []string) {
	for _, parent := range []string{".", "*"} {
		pattern := filepath.Join(m.Daemon.Dir, parent, "group-volumes/_kubernetes_default/node-state-*", name)
		found, _ := filepath.Glob(pattern) // the pattern is valid
		files = append(files, found...)
	}
	return files
}

func (k kubernetesTest) checkDamagedState() {
	m := k.Machines[1]
	k.check(k.CutPower(m))
	for _, name := range []string{"containerd/io.containerd.metadata.v1.bolt/meta.db", "kubelet/cpu_manager_state"} {
		k.check(os.WriteFile(nodeStateFiles(m, name)[0], make([]byte, 32<<10), 0o600))
	}
	k.check(m.Daemon.Start())
	k.awaitBarePod("SSTSS")
}

func (k kubernetesTest) checkDrainKeepsCordon() {
	k.run(k.Muster, "node", "drain", "node2")
	k.awaitOutput("NotReady", k.Kubectl, "get", "node/node2")
	k.awaitOutput("", k.Muster, "node", "reactivate", "node2")
	k.awaitCommand("Ready", k.Kubectl, []string{"get", "node/node2"}, regexp.MustCompile(` Ready,`).MatchString)
	k.awaitNodeSettings()
}

func (k kubernetesTest) checkStateRemoval() {
	if list := k.run(k.Muster, "volume", "list"); strings.Count(list, "node-state-") != len(k.Machines) {
		k.t.Errorf("got these volumes, want the state of each node:\n%s", list)
	}
	k.run(k.Muster, "kubernetes", "rm", "--yes")
	for _, m := range k.Machines {
		e2e.Await(k.t, "the state's removal", func() bool { return len(nodeStateFiles(m, "")) == 0 })
	}
}
