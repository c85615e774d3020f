//go:build kubernetes

package kubernetes

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/e2e/kubernetes/fixture"
	"muster/deploy/e2e/kubernetes/testimage"
	"muster/isolate/isolatetest"
)

func TestKubernetesMetricsServerReplacesMustersMetrics(t *testing.T) {
	isolatetest.NeedRoot(t)
	k := startKubernetesFixture(t, fixture.Config{Machines: 2, Workers: true})
	k.check(k.Create(t.Context()))
	k.runSteps([]kubernetesStep{
		{"installation", kubernetesTest.installMetricsServer},
		{"kubectl top", kubernetesTest.checkTop},
		{"autoscaler", kubernetesTest.checkAutoscaler},
	})
}

const metricsAPI = "apiservice/v1beta1.metrics.k8s.io"

// installMetricsServer applies the unchanged release manifest that install-metrics-server.sh has built.
func (k kubernetesTest) installMetricsServer() {
	dir, err := filepath.Abs(filepath.Join(filepath.Dir(e2e.Binary), "metrics-server"))
	k.check(err)
	file, archive := filepath.Join(dir, "components.yaml"), filepath.Join(k.t.TempDir(), "image.tar")
	manifest, err := os.ReadFile(file)
	k.check(err)
	image := regexp.MustCompile(`registry\.k8s\.io/\S+`).FindString(string(manifest))
	k.check(testimage.WriteBinary(archive, image, filepath.Join(dir, "metrics-server")))
	k.run(k.Muster, "image", "push", archive)
	k.awaitField("muster-metrics", metricsAPI, ".spec.service.name")
	k.run(k.Kubectl, "apply", "-f", file)
	k.run(k.Kubectl, "rollout", "status", "--namespace=kube-system", "deployment/metrics-server")
	k.apply(autoscaledDeployment)
	k.awaitField("True", metricsAPI, ".status.conditions[0].status")
	k.awaitField("metrics-server", metricsAPI, ".spec.service.name")
}

// Each pod uses ten times its request until the file /tmp/idle exists.
const autoscaledDeployment = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: busy}
spec:
  selector: {matchLabels: {app: busy}}
  template:
    metadata: {labels: {app: busy}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: main
        image: ` + fixture.Busybox + `
        command: [sh, -c, "until [ -e /tmp/idle ]; do :; done; exec sleep 1d"]
        resources: {requests: {cpu: 10m, memory: 16Mi}, limits: {cpu: 100m}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: busy}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: busy}
  maxReplicas: 2
  metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}]
  behavior: {scaleDown: {stabilizationWindowSeconds: 0}}
`

func (k kubernetesTest) checkTop() {
	for args, want := range map[string]string{
		"top nodes":   `(node\S+ +[1-9]\d*m +\d+% +[1-9]\d*Mi .*\n){2}`,
		"top pods -A": `(?s)busy-\S+ +[1-9]\d*m .*metrics-server-\S+ +\d+m +[1-9]\d*Mi`,
	} {
		k.awaitCommand(want, k.Kubectl, strings.Fields(args), regexp.MustCompile(want).MatchString)
	}
}

func (k kubernetesTest) checkAutoscaler() {
	k.awaitBusyTasks(2)
	k.awaitField("2", "deployment/busy", ".status.readyReplicas")
	for pod := range strings.FieldsSeq(k.run(k.Kubectl, "get", "pods", "--selector=app=busy", "-o", "name")) {
		k.run(k.Kubectl, "exec", pod, "--", "touch", "/tmp/idle")
	}
	k.awaitField("1", "deployment/busy", ".spec.replicas")
	k.awaitBusyTasks(1)
}

func (k kubernetesTest) awaitBusyTasks(count int) {
	k.awaitCommand("a task for each replica", k.Muster, []string{"task", "list"}, func(out string) bool {
		return strings.Count(out, "pod.default_busy") == count
	})
}
