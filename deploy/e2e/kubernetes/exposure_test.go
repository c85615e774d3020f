//go:build kubernetes

package kubernetes

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e/kubernetes/fixture"
	"muster/isolate/isolatetest"
)

// The clients run on the switch, outside the cluster. node2 is a confined worker, and runs the pod.
func TestKubernetesServicesAndIngresses(t *testing.T) {
	isolatetest.NeedRoot(t)
	k := startKubernetesFixture(t, fixture.Config{Machines: 2, Workers: true, DaemonArgs: []string{"--ingress"}})
	k.check(k.Create(t.Context(), "--min-nodes=2"))
	k.runSteps(exposureSteps)
}

var exposureSteps = []kubernetesStep{
	{"ports", kubernetesTest.checkPublishedPorts},
	{"ingress", kubernetesTest.checkIngressObject},
	{"conflict", kubernetesTest.checkPortConflict},
	{"host port", kubernetesTest.checkHostPortHasPriority},
	{"network policy", kubernetesTest.checkExposedPolicy},
	{"outage", kubernetesTest.checkExposureDuringOutage},
}

func (k kubernetesTest) curlFromOutside(ctx context.Context, args ...string) (string, error) {
	var out []byte
	err := k.Switch.Do(func() (err error) {
		out, err = exec.CommandContext(ctx, "curl", append([]string{"-sS", "-m3", "--noproxy", "*"}, args...)...).CombinedOutput()
		return err
	})
	return fmt.Sprint(string(out), err), nil
}

func (k kubernetesTest) queryDNSFromOutside(_ context.Context, address ...string) (string, error) {
	var conn net.Conn
	if err := k.Switch.Do(func() (err error) { conn, err = net.Dial("udp", address[0]); return err }); err != nil {
		return "", err
	}
	defer conn.Close()
	k.check(conn.SetDeadline(time.Now().Add(time.Second)))
	if _, err := io.WriteString(conn, "id\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x07cluster\x05local\x00\x00\x06\x00\x01"); err != nil {
		return "", err
	}
	response := make([]byte, 512)
	n, err := conn.Read(response)
	return string(response[:n]), err
}

const statusAddresses = "-o=jsonpath=<{.status.loadBalancer.ingress[*].ip}>"

func (k kubernetesTest) checkPublishedPorts() {
	worker := k.run(k.Kubectl, "get", "nodes", "-o", "jsonpath={.items[1].metadata.name}")
	k.allowPrivilegedPods()
	// The pod "dns" shares its address with the node's CoreDNS, which serves as a UDP server.
	k.apply(webPod("two", worker, "10m") + strings.Replace(webPod("dns", worker, "10m"), "spec:\n", "spec:\n  hostNetwork: true\n", 1) + `---
{apiVersion: v1, kind: Service, metadata: {name: lb}, spec: {type: LoadBalancer, selector: {app: two},
  ports: [{port: 8088, targetPort: 8080, nodePort: 31500}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: local}, spec: {type: LoadBalancer, selector: {app: two},
  externalTrafficPolicy: Local, ports: [{port: 8089, targetPort: 8080}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: udp}, spec: {type: NodePort, selector: {app: dns},
  ports: [{port: 53, protocol: UDP, nodePort: 32053}]}}`)
	for _, m := range k.Machines {
		k.awaitOutput("this is two", k.curlFromOutside, m.Address+":8088")
		k.awaitOutput("this is two", k.curlFromOutside, m.Address+":31500")
		k.awaitOutput("hostmaster", k.queryDNSFromOutside, m.Address+":32053")
	}
	k.awaitOutput("<198.18.0.1>", k.Kubectl, "get", "service", "lb", statusAddresses)
	k.awaitOutput("<198.18.0.2>", k.Kubectl, "get", "service", "local", statusAddresses)
	k.awaitOutput("this is two", k.Muster, "task", "exec", "/kubernetes/default/scheduler", "--",
		"sh", "-c", requestScript("http://lb.default.kubernetes-default.l4lb.thisdcos.directory:8088"))
}

func (k kubernetesTest) checkIngressObject() {
	pair := writeSelfSignedPair(k.t, "web.test")
	k.run(k.Kubectl, "create", "secret", "tls", "web", "--cert", pair, "--key", pair)
	k.run(k.Kubectl, "create", "ingress", "web", "--rule=web.test/=two:80,tls=web")
	k.awaitOutput("this is two", k.curlFromOutside, "--cacert", pair, "--resolve", "web.test:443:198.18.0.1", "https://web.test")
	k.awaitOutput("404", k.curlFromOutside, "-HHost:web.test", "198.18.0.1/index.html")
	k.awaitOutput("<198.18.0.1>", k.Kubectl, "get", "ingress", "web", statusAddresses)
	k.awaitOutput("muster/ingress", k.Kubectl, "get", "ingressclass")
}

func (k kubernetesTest) checkPortConflict() {
	k.run(k.Kubectl, "create", "service", "loadbalancer", "ssh", "--tcp=22")
	k.awaitOutput("NotExposed", k.Kubectl, "describe", "service", "ssh")
	k.awaitOutput("port 22 is closed", k.Muster, "kubernetes", "show")
	k.run(k.Kubectl, "delete", "service", "ssh")
	if _, err := k.Muster(k.t.Context(), "kubernetes", "upgrade", "--publish=8088"); !strings.Contains(fmt.Sprint(err), "uses it") {
		k.t.Errorf("a service took the port of a LoadBalancer: %v", err)
	}
}

// The service has no task while the node port opens, so the forwarder has to release the port.
func (k kubernetesTest) checkHostPortHasPriority() {
	file := filepath.Join(k.t.TempDir(), "holder.json")
	k.check(os.WriteFile(file, []byte(`{"id": "/holder", "instances": 0, "cpus": 0.01, "mem": 32,
		"cmd": "echo the task >index.html; exec busybox httpd -f -p 31600", "requirePorts": true,
		"portDefinitions": [{"port": 31600}]}`), 0o600))
	k.run(k.Muster, "service", "run", file)
	k.apply(`{apiVersion: v1, kind: Service, metadata: {name: shared}, spec: {type: NodePort, selector: {app: two},
  ports: [{port: 8080, nodePort: 31600}]}}`)
	both := []string{"198.18.0.1:31600", "198.18.0.2:31600"}
	awaitPod := func() {
		for _, address := range both {
			k.awaitOutput("this is two", k.curlFromOutside, address)
		}
	}
	awaitPod()
	k.run(k.Muster, "service", "scale", "/holder", "1")
	k.awaitOutput("the task", k.curlFromOutside, both...)
	k.awaitOutput("this is two", k.curlFromOutside, both...)
	k.run(k.Muster, "service", "scale", "/holder", "0")
	awaitPod()
}

func (k kubernetesTest) checkExposedPolicy() {
	k.applyPolicy("in", "ingress: []")
	for _, address := range []string{"198.18.0.1:8088", "198.18.0.2:8088", "198.18.0.2:8089", "198.18.0.2:80"} {
		k.awaitOutput("timed out", k.curlFromOutside, "-HHost:web.test", address)
	}
	k.applyPolicy("in", "ingress: [{from: [{ipBlock: {cidr: "+fixture.SwitchAddress+"/32}}]}]")
	k.awaitOutput("this is two", k.curlFromOutside, "198.18.0.2:8089")
	k.run(k.Kubectl, "delete", "networkpolicy", "in")
	k.awaitOutput("this is two", k.curlFromOutside, "198.18.0.1:8088")
}

func (k kubernetesTest) checkExposureDuringOutage() {
	awaitTraffic := func() {
		for _, address := range []string{"198.18.0.1:8088", "198.18.0.2:31500", "198.18.0.1:80"} {
			k.awaitOutput("this is two", k.curlFromOutside, "-HHost:web.test", address)
		}
	}
	k.run(k.Muster, "service", "scale", "/kubernetes/default/api", "0")
	k.Machines[0].Daemon.Kill()
	awaitTraffic()
	k.check(k.Machines[0].Daemon.Start())
	_, err := k.AwaitLeader(k.t.Context())
	k.check(err)
	awaitTraffic()
	k.run(k.Muster, "kubernetes", "upgrade", "--expose=none", "--wait=false")
	k.awaitOutput("exit status 7", k.curlFromOutside, "198.18.0.1:8088") // connection refused
}

// writeSelfSignedPair returns a file with a certificate for a host and for the switch, and with its key.
func writeSelfSignedPair(t *testing.T, host string) string {
	key, keyErr := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: host}, DNSNames: []string{host}, IPAddresses: []net.IP{net.ParseIP(fixture.SwitchAddress)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
	}
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
	file := filepath.Join(t.TempDir(), "pair.pem")
	if err := errors.Join(keyErr, certErr, err, os.WriteFile(file, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	return file
}
