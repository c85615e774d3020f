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

func TestKubernetesNodeFaults(t *testing.T) {
	isolatetest.NeedRoot(t)
	k := startKubernetes(t, 1, "--resources", "cpus:1.5;mem:2048")
	k.apply(webPod("bystander", "node1", "10m"))
	k.runSteps([]kubernetesStep{
		{"pod without a memory limit", kubernetesTest.checkUnlimitedPod},
		{"killed components", kubernetesTest.checkKilledComponents},
		{"kill without the API server", kubernetesTest.checkKillWithoutAPIServer},
		{"stopped node", kubernetesTest.checkStoppedNode},
	})
}

func (k kubernetesTest) checkUnlimitedPod() {
	k.awaitOutput("1500m 1948Mi", k.Kubectl, "get", "node", "node1", "-o",
		"jsonpath={.status.allocatable.cpu} {.status.allocatable.memory}")
	k.run(k.Kubectl, "run", "greedy", "--image", fixture.Busybox, "--restart=Never", "--",
		"dd", "if=/dev/zero", "of=/dev/null", "ibs=1500M", "obs=1400M")
	k.awaitCommand("OOMKilled or Evicted", k.Kubectl, []string{"get", "pod", "greedy", "-o", "jsonpath={.status}"},
		regexp.MustCompile("OOMKilled|Evicted").MatchString)
	k.awaitResponse("bystander", "http://bystander.default", "this is bystander")
}

func (k kubernetesTest) checkKilledComponents() {
	k.run(k.Muster, k.onNode("kill -KILL $(pidof containerd kubelet kube-proxy coredns)")...)
	k.apply(webPod("later", "node1", "10m"))
	k.awaitResponse("bystander", "http://later", "this is later")
}

func (k kubernetesTest) checkKillWithoutAPIServer() {
	k.apply(strings.Replace(webPod("victim", "node1", "10m"), "Never", "Always", 1))
	k.awaitOutput("this is victim", k.Kubectl, "logs", "victim")
	k.run(k.Muster, k.onNode("nft 'table ip cut { chain out { type filter hook output priority 0; "+
		"tcp dport 6443 drop; }; chain in { type filter hook input priority 0; tcp sport 6443 drop; }; }'")...)
	k.run(k.Muster, "task", "stop", k.taskID("pod.default_victim"))
	k.awaitOutput("victim", k.Muster, k.onNode("grep CreatePodSandbox $MESOS_SANDBOX/kubelet.log")...)
	if pids := strings.Fields(k.run(k.Muster, k.onNode("pidof httpd")...)); len(pids) != 2 {
		k.t.Errorf("%d web servers run after the kubelet tried to restart the killed pod, want 2", len(pids))
	}
	k.run(k.Muster, k.onNode("nft delete table ip cut")...)
	k.run(k.Kubectl, "wait", "--for=delete", "pod/victim", fmt.Sprint("--timeout=", kubernetesTimeout))
}

func (k kubernetesTest) checkStoppedNode() {
	k.run(k.Muster, "task", "stop", k.taskID("node.node1"))
	k.awaitField("Failed", "pod/bystander", ".status.phase") // its restartPolicy is Never
	k.apply(webPod("next", "node1", "10m"))
	k.awaitResponse("next", "http://next.default", "this is next")
}

// onNode returns the muster arguments that run a script in the container of the Kubernetes node.
func (k kubernetesTest) onNode(script string) []string {
	return []string{"task", "exec", k.taskID("node.node1"), "--", "sh", "-c", script}
}

func (k kubernetesTest) taskID(prefix string) string {
	return regexp.MustCompile(regexp.QuoteMeta(prefix) + `\.\w+`).FindString(k.run(k.Muster, "task", "list"))
}
