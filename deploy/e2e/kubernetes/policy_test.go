//go:build kubernetes

package kubernetes

import (
	"strings"
	"testing"

	"muster/deploy/e2e/kubernetes/fixture"
	"muster/isolate/isolatetest"
)

// node2 is a confined worker.
func TestKubernetesPoliciesInSecuredCluster(t *testing.T) {
	isolatetest.NeedRoot(t)
	k := startKubernetesFixture(t, fixture.Config{Machines: 2, Workers: true})
	k.check(k.Create(t.Context(), "--min-nodes=2"))
	worker := k.run(k.Kubectl, "get", "nodes", "-o", "jsonpath={.items[1].metadata.name}") // the name has a suffix
	k.apply(webPod("one", "node1", "10m") + webPod("two", worker, "10m") + webPod("near", worker, "10m"))
	k.runSteps([]kubernetesStep{
		{"pods and logs", kubernetesTest.awaitWebPods},
		{"traffic between nodes", kubernetesTest.checkTraffic},
		{"muster service by name", kubernetesTest.checkMusterService},
		{"ingress", kubernetesTest.checkIngressPolicy},
		{"egress", kubernetesTest.checkEgressPolicy},
		{"warning", kubernetesTest.checkPolicyWarning},
		{"killed daemons", kubernetesTest.checkPolicyAfterRestart},
		{"removal", kubernetesTest.checkRemoval},
	})
}

func (k kubernetesTest) checkIngressPolicy() {
	k.awaitResponse("near", "http://two", "this is two")
	direct := "http://" + k.run(k.Kubectl, "get", "pod", "two", "-o", "jsonpath={.status.podIP}") + ":8080"
	fromTask := []string{"task", "exec", "outside", "--", "sh", "-c", requestScript(direct)}
	k.awaitOutput("this is two", k.Muster, fromTask...)

	k.checkNetworkPolicy()
	k.awaitDenial("near", "http://two")
	k.awaitOutput("denied", k.Muster, fromTask...)
}

func (k kubernetesTest) checkEgressPolicy() {
	k.awaitResponse("two", "http://near", "this is near")
	k.awaitResponse("two", "http://outside.muster:8080", "this is muster")
	k.applyPolicy("out", "egress: [{to: [{podSelector: {matchLabels: {app: one}}}, "+
		"{namespaceSelector: {}, podSelector: {matchLabels: {k8s-app: kube-dns}}}]}]")
	k.awaitDenial("two", "http://near")
	k.awaitResponse("two", "http://one", "this is one")
	k.awaitDenial("two", "http://outside.muster:8080")
}

func (k kubernetesTest) checkPolicyWarning() {
	k.run(k.Kubectl, "wait", "nodes", "--all", "--for=condition=NetworkPolicyUnavailable=False")
	k.run(k.Kubectl, "expose", "pod", "two", "--name=exposed", "--type=NodePort", "--port=8080")
	k.awaitCommand("a warning and no problem", k.Muster, []string{"kubernetes", "show"}, func(out string) bool {
		return strings.Contains(out, "external clients of Service exposed") && !strings.Contains(out, "Problem:")
	})
}

func (k kubernetesTest) checkPolicyAfterRestart() {
	k.run(k.Kubectl, "delete", "networkpolicy", "out")
	k.checkKilledDaemons()
	k.awaitDenial("near", "http://two")
	k.run(k.Kubectl, "label", "pod", "near", "app=one", "--overwrite")
	k.awaitResponse("near", "http://two", "this is two")
}
