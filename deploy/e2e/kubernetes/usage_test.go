//go:build kubernetes

package kubernetes

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/e2e/kubernetes/fixture"
	"muster/isolate/isolatetest"
)

func TestKubernetesPodsAreMeasuredAndOversubscribed(t *testing.T) {
	isolatetest.NeedRoot(t)
	startKubernetes(t, 1,
		"--oversubscription", "on", "--oversubscription-estimator", "share", "--oversubscription-system-cpus", "0",
		"--oversubscription-step", "1s", "--oversubscription-horizon", "10s", "--oversubscription-warm", "2s",
		"--oversubscribed-resources-interval", "1s",
	).runSteps([]kubernetesStep{
		{"usage of each pod", kubernetesTest.checkPodUsage},
		{"revocable pod", kubernetesTest.checkRevocablePod},
		{"exec refers to kubectl", kubernetesTest.checkExecHint},
	})
}

type podUsage struct {
	TaskID     string  `json:"task_id"`
	CPUSeconds float64 `json:"cpu_seconds"`
	Revocable  bool
}

func (k kubernetesTest) awaitPodUsage(pod string, ok func(podUsage) bool) {
	k.t.Helper()
	e2e.AwaitFor(k.t, kubernetesTimeout, "the expected usage of pod "+pod, func() bool {
		var usage struct{ Tasks []podUsage }
		k.check(k.Client().Daemon.GetJSON(k.t.Context(), "/muster/v1/usage", &usage))
		return slices.ContainsFunc(usage.Tasks, func(u podUsage) bool {
			return strings.HasPrefix(u.TaskID, "pod.default_"+pod+".") && ok(u)
		})
	})
}

// checkPodUsage uses several pods, because a pod's process can start before or after the agent finds its cgroup.
func (k kubernetesTest) checkPodUsage() {
	k.apply(sleeperPod("idle", "1", ""))
	for i := range 4 {
		pod := fmt.Sprint("busy", i)
		k.apply(strings.Replace(sleeperPod(pod, "100m", ""), "sleep, 1d", "md5sum, /dev/zero", 1))
		k.awaitPodUsage(pod, func(u podUsage) bool { return u.CPUSeconds > 3 })
		k.run(k.Kubectl, "delete", "pod", pod)
	}
	k.awaitPodUsage("idle", func(u podUsage) bool { return u.CPUSeconds < 1 })
}

func (k kubernetesTest) checkRevocablePod() {
	k.run(k.Muster, "run", "--revocable", "--cpus", "0.5", "--", "true") // waits until the idle pod's CPU is offered
	k.run(k.Kubectl, "run", "extra", "--image", fixture.Busybox, "--", "sleep", "1d")
	k.awaitPodUsage("extra", func(u podUsage) bool { return u.Revocable })
}

func (k kubernetesTest) checkExecHint() {
	_, err := k.Muster(k.t.Context(), "task", "exec", "default/idle", "--", "false") // the error includes standard error
	if err == nil || !strings.Contains(err.Error(), "kubectl exec -n default idle") {
		k.t.Errorf("got %v", err)
	}
}
