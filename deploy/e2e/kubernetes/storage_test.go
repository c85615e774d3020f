//go:build kubernetes

package kubernetes

import (
	"fmt"
	"strings"
	"testing"

	"muster/isolate/isolatetest"
)

func TestKubernetesStorage(t *testing.T) {
	isolatetest.NeedRoot(t)
	startKubernetes(t, 1).runSteps([]kubernetesStep{
		{"host paths", kubernetesTest.checkHostPaths},
		{"undeleted claim", kubernetesTest.checkUndeletedClaim},
	})
}

func (k kubernetesTest) checkHostPaths() {
	k.allowPrivilegedPods()
	k.apply(startCounter)
	k.awaitOutput("1 /data/starts", k.Kubectl, "logs", "db-0")
	const (
		volume = `{apiVersion: v1, kind: PersistentVolume, metadata: {name: %s}, spec: {%s, capacity: {storage: 1Gi},
  accessModes: [ReadWriteOnce],
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}}}}`
		pod = `{apiVersion: v1, kind: Pod, metadata: {name: %s}, spec: {schedulingGates: [{name: never}],
  volumes: [{name: v, hostPath: {path: %s}}],
  containers: [{name: c, image: i, volumeMounts: [{name: v, mountPath: /v, readOnly: %t}]}]}}`
		ephemeral = `ephemeral, annotations: {muster/ephemeral: "true"}`
	)
	for manifest, allowed := range map[string]bool{
		fmt.Sprintf(volume, "host", "hostPath: {path: /mnt/data}"):    false,
		fmt.Sprintf(volume, "local", "local: {path: /mnt/data}"):      false,
		fmt.Sprintf(volume, ephemeral, "hostPath: {path: /mnt/data}"): true,
		fmt.Sprintf(volume, "nfs", "nfs: {server: s, path: /data}"):   true,
		fmt.Sprintf(pod, "writer", "/mnt/data", false):                false,
		fmt.Sprintf(pod, "reader", "/mnt/data", true):                 true,
		fmt.Sprintf(pod, "plugin", "/var/lib/kubelet/plugins", false): true,
		fmt.Sprintf(pod, "scratch", "/tmp/job", false):                true,
		fmt.Sprintf(pod, ephemeral, "/mnt/data", false):               true,
	} {
		err := k.Apply(k.t.Context(), "---\n"+manifest)
		if allowed != (err == nil) || !allowed && !strings.Contains(err.Error(), "/mnt/data is erased whenever") {
			k.t.Errorf("%s\ngot %v, want allowed: %t", manifest, err, allowed)
		}
	}
	k.run(k.Kubectl, "delete", "pv/ephemeral", "pv/nfs")

	// An upgraded cluster has its workloads before it has the binding.
	const binding = "validatingadmissionpolicybinding/muster-host-paths-pods"
	k.run(k.Kubectl, "annotate", "pod/ephemeral", "muster/ephemeral-")
	k.run(k.Kubectl, "delete", binding)
	k.awaitField("Warn", binding, ".spec.validationActions[0]")
}

func (k kubernetesTest) checkUndeletedClaim() {
	name := k.run(k.Kubectl, "get", "pvc/data-db-0", "-o", "jsonpath={.spec.volumeName}")
	k.run(k.Kubectl, "delete", "statefulset/db", "pvc/data-db-0")
	k.awaitField("[]", "pv", ".items")
	k.run(k.Muster, "volume", "undelete", name)
	k.apply(`
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-db-0}
spec: {volumeName: ` + name + `, accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Mi}}}
---` + startCounter)
	k.awaitOutput("2 /data/starts", k.Kubectl, "logs", "db-0")
}
