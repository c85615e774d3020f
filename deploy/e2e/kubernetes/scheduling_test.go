//go:build kubernetes

package kubernetes

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e/kubernetes/fixture"
	"muster/isolate/isolatetest"
)

func TestKubernetesScheduling(t *testing.T) {
	isolatetest.NeedRoot(t)
	k := startKubernetesMachines(t, 2)
	k.check(k.Create(t.Context(), "--min-nodes=1"))
	k.runSteps([]kubernetesStep{
		{"volume", kubernetesTest.checkClaim},
		{"node port", kubernetesTest.checkNodePort},
		{"priority under a full quota", kubernetesTest.checkPreemption},
		{"pod with a node name", kubernetesTest.checkBypass},
		{"drain", kubernetesTest.checkDisruptionBudget},
		{"idle nodes", kubernetesTest.checkScaleToZero},
		{"deletion with a volume", kubernetesTest.checkDeletionWithVolume},
	})
}

// sleeperSpec returns the spec of a pod that does nothing. extra holds further fields in YAML flow style.
func sleeperSpec(cpus, extra string) string {
	return fmt.Sprintf(`{terminationGracePeriodSeconds: 1, containers: [`+
		`{name: main, image: %q, command: [sleep, 1d], resources: {requests: {cpu: %s, memory: 16Mi}}}], %s}`,
		fixture.Busybox, cpus, extra)
}

func sleeperPod(name, cpus, extra string) string {
	return fmt.Sprintf("---\napiVersion: v1\nkind: Pod\nmetadata: {name: %s}\nspec: %s\n", name, sleeperSpec(cpus, extra))
}

func sleeperDeployment(name string, replicas int, cpus string) string {
	return fmt.Sprintf(`---
apiVersion: apps/v1
kind: Deployment
metadata: {name: %[1]s}
spec:
  replicas: %[2]d
  selector: {matchLabels: {app: %[1]s}}
  template: {metadata: {labels: {app: %[1]s}}, spec: %[3]s}
`, name, replicas, sleeperSpec(cpus, ""))
}

// startCounter logs how often it has started on its volume.
const startCounter = `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 1
      securityContext: {runAsUser: 70, fsGroup: 70}
      containers:
      - name: main
        image: ` + fixture.Busybox + `
        command: [sh, -c, "echo >>/data/starts && wc -l /data/starts; sleep 1d"]
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Mi}}}
`

func (k kubernetesTest) awaitField(want, object, path string) {
	k.t.Helper()
	args := []string{"get", object, "-o", "jsonpath={" + path + "}"}
	k.awaitCommand(want, k.Kubectl, args, func(out string) bool { return out == want })
}

func (k kubernetesTest) awaitNoReservations() {
	k.t.Helper()
	for _, node := range []string{"node1", "node2"} {
		k.awaitCommand("no volume", k.Muster, []string{"node", "resources", node}, func(out string) bool {
			return !strings.Contains(out, "pvc-")
		})
	}
}

func (k kubernetesTest) checkClaim() {
	k.apply(startCounter)
	k.awaitOutput("1 /data/starts", k.Kubectl, "logs", "db-0")
	node := k.run(k.Kubectl, "get", "pod", "db-0", "-o", "jsonpath={.spec.nodeName}")
	k.awaitOutput("pvc-", k.Muster, "node", "resources", node)
	k.run(k.Muster, "task", "stop", "default/db-0")
	k.awaitOutput("2 /data/starts", k.Kubectl, "logs", "db-0")
	k.run(k.Muster, "task", "stop", k.taskID("node."+node))
	k.awaitOutput("3 /data/starts", k.Kubectl, "logs", "db-0")
	k.run(k.Kubectl, "delete", "statefulset/db", "pvc/data-db-0")
	k.awaitField("[]", "pv", ".items")
	k.awaitNoReservations()
}

func (k kubernetesTest) checkNodePort() {
	k.apply(webPod("web", "node1", "10m"))
	k.run(k.Kubectl, "patch", "service/web", "-p", `{"spec":{"type":"NodePort","ports":[{"port":80,"nodePort":30080}]}}`)
	k.awaitOutput("this is web", k.Muster, "run", "--follow", "--network", "host", "--image", fixture.Busybox, "--",
		"timeout", "5", "wget", "-qO-", "http://node.kubernetes-default.mesos:30080")
	k.run(k.Kubectl, "delete", "pod/web")
}

func (k kubernetesTest) checkPreemption() {
	k.run(k.Muster, "role", "quota", "set", "kubernetes", "--limit", "cpus:0.85")
	k.apply(sleeperDeployment("batch", 3, "300m"))
	k.awaitField("2", "deployment/batch", ".status.readyReplicas")
	k.run(k.Kubectl, "create", "priorityclass", "urgent", "--value=1000")
	k.apply(sleeperPod("urgent", "300m", "priorityClassName: urgent"))
	k.awaitField("Running", "pod/urgent", ".status.phase")
	k.awaitField("1", "deployment/batch", ".status.readyReplicas")
	k.awaitOutput("which has a higher priority", k.Kubectl, "events")
}

func (k kubernetesTest) checkBypass() {
	bound := "nodeName: " + k.run(k.Kubectl, "get", "pod", "urgent", "-o", "jsonpath={.spec.nodeName}")
	k.apply(sleeperPod("small", "10m", bound) + sleeperPod("large", "500m", bound))
	k.awaitOutput("pod.default_small", k.Muster, "task", "list")
	k.awaitOutput("muster has not offered cpus:0.5", k.Kubectl, "events", "--for=pod/large")
	k.run(k.Kubectl, "wait", "--for=delete", "pod/large")
	k.awaitField("Running", "pod/small", ".status.phase")
	k.run(k.Kubectl, "delete", "deployment/batch", "pod/urgent", "pod/small")
	k.run(k.Muster, "role", "quota", "set", "kubernetes", "--limit", "cpus:4")
}

func (k kubernetesTest) checkDisruptionBudget() {
	node := "node1" // not the machine of etcd, which has only one member
	if regexp.MustCompile(`etcd.*node1`).MatchString(k.run(k.Muster, "task", "list")) {
		node = "node2"
	}
	k.apply(sleeperPod("guarded", "10m", "nodeSelector: {kubernetes.io/hostname: "+node+"}"))
	k.run(k.Kubectl, "label", "pod/guarded", "app=guarded")
	k.run(k.Kubectl, "create", "pdb", "guarded", "--selector=app=guarded", "--min-available=1")
	k.awaitField("1", "pdb/guarded", ".status.currentHealthy")
	k.run(k.Muster, "node", "drain", node)
	k.awaitOutput("disruption budget", k.Kubectl, "events", "--for=pod/guarded")
	k.awaitField("true", "node/"+node, ".spec.unschedulable")
	k.awaitField("", "pod/guarded", ".metadata.deletionTimestamp")
	k.awaitOutput("", k.Kubectl, "delete", "--ignore-not-found", "pdb/guarded")
	k.awaitOutput("", k.Kubectl, "wait", "--for=delete", "node/"+node)
}

func (k kubernetesTest) checkScaleToZero() {
	k.run(k.Muster, "kubernetes", "upgrade", "--min-nodes", "0", "--node-idle", "2s")
	k.awaitField("[]", "nodes", ".items")
	k.apply(startCounter)
	k.awaitOutput("1 /data/starts", k.Kubectl, "logs", "db-0")
}

func (k kubernetesTest) checkDeletionWithVolume() {
	k.run(k.Muster, "kubernetes", "rm", "--yes")
	k.awaitNoReservations()
}
