//go:build kubernetes

package kubernetes

import (
	"fmt"
	"net"
	"net/http"
	"testing"

	"muster/deploy/e2e/kubernetes/fixture"
	"muster/isolate/isolatetest"
)

// The pods run on two machines that have the same private address behind different NAT routers.
func TestKubernetesAcrossNATs(t *testing.T) {
	isolatetest.NeedRoot(t)
	k := startKubernetesFixture(t, fixture.Config{Machines: 3, NAT: true, DaemonArgs: []string{"--tls-only"}})
	k.check(k.Create(t.Context()))
	k.apply(webPod("one", "node2", "10m") + webPod("two", "node3", "10m"))
	k.runSteps([]kubernetesStep{
		{"services", kubernetesTest.checkTraffic},
		{"full-size packets", kubernetesTest.checkLargeTransfer},
		{"node port of another node", kubernetesTest.checkForwardedNodePort},
		{"muster service by name", kubernetesTest.checkMusterService},
		{"outside", kubernetesTest.checkOutsideServer},
		{"restart with credentials", kubernetesTest.checkRestartWithCredentials},
	})
}

func (k kubernetesTest) checkLargeTransfer() {
	address := k.run(k.Kubectl, "get", "pod", "two", "-o", "jsonpath={.status.podIP}")
	k.run(k.Kubectl, "exec", "two", "--", "sh", "-c", "head -c 5000000 /dev/zero >/tmp/large")
	k.awaitOutput("5000000", k.Kubectl, "exec", "one", "--", "sh", "-c", "wget -qO- "+address+":8080/large | wc -c")
}

// checkForwardedNodePort makes kube-proxy forward a connection whose source is not in its own node's subnet.
func (k kubernetesTest) checkForwardedNodePort() {
	port := k.run(k.Kubectl, "expose", "pod", "one", "--name=exposed", "--type=NodePort", "--port=8080",
		"-o", "jsonpath={.spec.ports[0].nodePort}")
	node := k.run(k.Kubectl, "get", "pod", "two", "-o", "jsonpath={.status.hostIP}")
	k.awaitResponse("one", "http://"+net.JoinHostPort(node, port), "this is one")
}

func (k kubernetesTest) checkOutsideServer() {
	var l net.Listener
	k.check(k.Switch.Do(func() (err error) {
		l, err = net.Listen("tcp", fixture.SwitchAddress+":80")
		return err
	}))
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.RemoteAddr)
	})}
	defer server.Close()
	go server.Serve(l)
	k.awaitResponse("one", "http://"+fixture.SwitchAddress, "198.18.0.2:") // the address of node2's router
}

// checkRestartWithCredentials needs the node's executor to subscribe again through the agent's socket.
func (k kubernetesTest) checkRestartWithCredentials() {
	k.Machines[1].Daemon.Kill()
	k.check(k.Machines[1].Daemon.Start())
	k.apply(webPod("later", "node2", "10m"))
	k.awaitResponse("two", "http://later", "this is later")
	k.checkTraffic()
}
