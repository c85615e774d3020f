//go:build kubernetes

package kubernetes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e/kubernetes/fixture"
	"muster/isolate/isolatetest"
)

// A migrated cluster gets the baseline in the same way.
func TestKubernetesGetsTheBaselineWithoutARestart(t *testing.T) {
	isolatetest.NeedRoot(t)
	k := startKubernetesFixture(t, fixture.Config{Machines: 1})
	k.check(k.Create(t.Context()))
	k.expectAdmission("default", "PodSecurity", "--image=i", "--privileged")
	k.run(k.Muster, "kubernetes", "upgrade", "--baseline=false")

	tasks := k.useWithoutBaseline()
	k.run(k.Muster, "kubernetes", "upgrade", "--baseline")
	k.checkLaterBaseline(tasks)

	k.run(k.Muster, "kubernetes", "upgrade", "--baseline=false")
	k.expectAdmission("default", "", "--image=bank/web", "--privileged")
}

// expectAdmission waits until a dry run of a pod is denied with a text, or is admitted if that is empty.
func (k kubernetesTest) expectAdmission(namespace, denial string, flags ...string) {
	k.t.Helper()
	script := fmt.Sprintf("kubectl run p --dry-run=server -n %s %s 2>&1 || true", namespace, strings.Join(flags, " "))
	if denial == "" {
		denial = "pod/p created"
	}
	k.awaitOutput(denial, k.shell, script)
}

func (k kubernetesTest) shell(ctx context.Context, script ...string) (string, error) {
	return k.Client().Run(ctx, k.Command("/bin/sh", "-c", strings.Join(script, " ")))
}

// useWithoutBaseline starts an ordinary and a privileged workload. It returns the IDs of the cluster's tasks.
func (k kubernetesTest) useWithoutBaseline() (tasks []string) {
	k.run(k.Muster, "group", "set", "/bank", "--cpus", "1")
	k.expectAdmission("default", "", "--image=bank/web", "--privileged")
	k.apply(webPod("one", "node1", "10m"))
	k.run(k.Kubectl, "create", "namespace", "driver")
	k.apply(fmt.Sprintf(`
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: driver, namespace: driver}
spec:
  selector: {matchLabels: {app: driver}}
  template:
    metadata: {labels: {app: driver}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: driver, image: %q, command: [sleep, "9999"], securityContext: {privileged: true}}]`,
		fixture.Busybox))
	k.awaitOutput("this is one", k.Kubectl, "logs", "one")
	k.run(k.Kubectl, "rollout", "status", "-n", "driver", "daemonset/driver")
	return k.runningTasks()
}

// runningTasks returns the sorted IDs of the tasks of the control plane, the nodes and the pods.
func (k kubernetesTest) runningTasks() (ids []string) {
	for line := range strings.Lines(k.run(k.Muster, "task", "list")) {
		if strings.Contains(line, "RUNNING") {
			ids = append(ids, strings.Fields(line)[0])
		}
	}
	slices.Sort(ids)
	return ids
}

func (k kubernetesTest) checkLaterBaseline(tasks []string) {
	k.expectAdmission("default", "PodSecurity", "--image=i", "--privileged")
	k.expectAdmission("default", "belongs to another group", "--image=bank/web")
	k.expectAdmission("default", "", "--image=i")
	k.expectAdmission("kube-system", "", "--image=i", "--privileged")
	k.awaitOutput("would capture", k.shell, `kubectl patch service one -p '{"spec":{"externalIPs":["192.0.2.1"]}}' 2>&1 || true`)

	k.awaitOutput("muster-unlabeled-namespaces", k.Kubectl, "get", "validatingadmissionpolicybindings")
	k.run(k.Kubectl, "create", "namespace", "later")
	k.expectAdmission("later", "PodSecurity", "--image=i", "--privileged")
	k.expectAdmission("later", "", "--image=i")

	if running := k.runningTasks(); len(tasks) != 7 || !slices.Equal(running, tasks) {
		k.t.Errorf("got the tasks %q, want the seven from before: %q", running, tasks)
	}
	k.run(k.Kubectl, "rollout", "restart", "-n", "driver", "daemonset/driver")
	k.run(k.Kubectl, "rollout", "status", "-n", "driver", "daemonset/driver")

	k.awaitOutput("in the namespace driver can become root", k.Muster, "kubernetes", "show")
	k.run(k.Kubectl, "label", "namespace", "driver", "muster/pod-security-")
	k.awaitOutput("ready", k.Muster, "kubernetes", "list")
}
