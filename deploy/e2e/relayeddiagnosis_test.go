//go:build release

package e2e

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e/hosts"
	"muster/isolate/isolatetest"
)

// Both nodes are behind symmetric NATs, so they reach each other only through a relay. The gateway has no agent.
func TestDiagnosisThroughARelay(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	f := &fleet{t: t, dir: t.TempDir()}
	noError(t, hosts.Bridge("wan", internetGateway+"/24"))
	hq := f.powerOn("hq", "198.18.0.1", internetGateway, nil)
	hq.runLocal("init")
	hq.begin("--voters", "1")
	hq.awaitOutput("node agents", anyExit, "hq")
	token := regexp.MustCompile(`muster_\S+`).Find(hq.runLocal("user", "add", "ada", "--role", "admin"))
	t.Setenv("MUSTER_TOKEN", string(token))
	var nodes []*location
	for i, role := range []string{"worker", "gateway"} {
		router, err := hosts.SymmetricRouter(f.dir, role+"-nat", fmt.Sprintf("198.18.0.%d/24", i+2), "wan")
		node := f.powerOn(role, "192.168.1.10", "192.168.1.1", keep(t, router, err, f.dir))
		var join struct{ Token string }
		parse(t, hq.runLocal("token", "create", "--role", role, "-o", "json"), &join)
		node.runLocal("join", join.Token)
		node.begin("--node-shell")
		nodes = append(nodes, node)
	}
	worker, gateway := nodes[0], nodes[1]
	worker.awaitOutput("node doctor gateway", anyExit, "this node is a gateway")
	worker.awaitOutput("node logs gateway", anyExit, "level=INFO")
	worker.awaitOutput("node status -o json", anyExit, `"via": "relay"`)
	if got := worker.runWithInput("typed\n", "node", "shell", "gateway", "--", "sh", "-c", "hostname; cat"); got != "gateway\ntyped\n" {
		t.Errorf("the shell printed %q", got)
	}
	hq.awaitOutput("cluster audit", anyExit, "hostname; cat")

	hq.runLocal("run", "-d", "--name", "echo", "--node", "worker", "--port", "echo", "--shell", "--",
		"exec busybox nc -ll -p $PORT_ECHO -e cat")
	address, stop := startForwarding(gateway.machine, f.dir, "echo", "echo")
	defer stop()
	awaitTCPEcho(gateway.machine, address)
	hq.runLocal("service", "restart", "echo")
	awaitTCPEcho(gateway.machine, address)

	hq.runWithInput(`{id: /pod, containers: [{name: a, resources: {cpus: 0.1, mem: 32},
  exec: {command: {shell: "echo jammed; exit 3"}}}]}`, "service", "run", "--detach", "-")
	gateway.awaitOutput("task failures pod", anyExit, "status 3")

	terminal := worker.runInTerminal("node", "shell", "gateway")
	_, err := terminal.keys.WriteString("tty\n")
	noError(t, err)
	await(t, "a terminal", func() bool { return strings.Contains(terminal.screen(), "/dev/pts/") })
	noError(t, gateway.cmd.Process.Kill())
	await(t, "the session to end", func() bool { return strings.Contains(terminal.screen(), "interrupted") })
}

// startDiagnosisCluster starts a secured cluster of hq and further nodes of one role, named n2, n3 and so on.
func startDiagnosisCluster(t *testing.T, role string, size int) []*location {
	f := &fleet{t: t, dir: t.TempDir()}
	noError(t, hosts.Bridge("wan", internetGateway+"/24"))
	hq := f.powerOn("hq", "198.18.0.1", internetGateway, nil)
	t.Setenv("MUSTER_TOKEN", string(regexp.MustCompile(`muster_\S+`).Find(hq.runLocal("init", "--admin", "ada"))))
	hq.begin()
	hq.awaitOutput("node agents", succeeds, "hq")
	nodes := []*location{hq}
	for i := 2; i <= size; i++ {
		node := f.powerOn(fmt.Sprint("n", i), fmt.Sprint("198.18.0.", i), internetGateway, nil)
		var join struct{ Token string }
		parse(t, hq.runLocal("token", "create", "--role", role, "-o", "json"), &join)
		node.runLocal("join", join.Token)
		node.begin("--node-shell")
		hq.awaitOutput("node agents", succeeds, " "+node.name+" ")
		nodes = append(nodes, node)
	}
	return nodes
}

func TestDiagnosisSessionsEndOnRevocation(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	hq := startDiagnosisCluster(t, "worker", 2)[0]
	hq.runLocal("run", "-d", "--name", "echo", "--node", "n2", "--port", "echo", "--shell", "--",
		"exec busybox nc -ll -p $PORT_ECHO -e cat")
	first := os.Getenv("MUSTER_TOKEN")
	second := regexp.MustCompile(`muster_([^_]+)_\S+`).FindStringSubmatch(string(hq.runLocal("user", "token", "create", "ada")))
	t.Setenv("MUSTER_TOKEN", second[0])
	address, stop := startForwarding(hq.machine, t.TempDir(), "echo", "echo")
	defer stop()
	awaitTCPEcho(hq.machine, address)
	conn, err := hq.daemon.Dial(t.Context(), "tcp", address)
	noError(t, err)
	defer conn.Close()
	_, err = conn.Write([]byte("x"))
	noError(t, err)
	_, err = conn.Read(make([]byte, 1))
	noError(t, err)
	terminal := hq.runInTerminal("node", "shell", "n2")
	_, err = terminal.keys.WriteString("tty\n")
	noError(t, err)
	await(t, "a terminal", func() bool { return strings.Contains(terminal.screen(), "/dev/pts/") })

	t.Setenv("MUSTER_TOKEN", first)
	hq.runLocal("user", "token", "rm", second[1])
	await(t, "the session to end", func() bool { return strings.Contains(terminal.screen(), "interrupted") })
	hq.awaitOutput("node logs n2", succeeds, "node shell closed")
	noError(t, conn.SetDeadline(time.Now().Add(testTimeout)))
	if _, err := io.ReadAll(conn); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the forwarded connection is still open")
	}
}

func TestDiagnosisForwardingStaysWithItsService(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	hq := startDiagnosisCluster(t, "", 1)[0]
	hq.runLocal("run", "-d", "--name", "db", "--network", "muster", "--", "busybox", "nc", "-ll", "-p", "7000", "-e", "cat")
	hq.runWithInput(`{id: /other/pod, networks: [{mode: container/bridge}], containers: [{name: db,
  resources: {cpus: 0.1, mem: 32}, exec: {command: {shell: "exec busybox nc -ll -p 7000 -e echo other"}}}]}`,
		"service", "run", "-")
	address, stop := startForwarding(hq.machine, t.TempDir(), "db", "0:7000")
	defer stop()
	awaitTCPEcho(hq.machine, address)
	hq.runLocal("service", "rm", "db")
	conn, err := hq.daemon.Dial(t.Context(), "tcp", address)
	noError(t, err)
	defer conn.Close()
	noError(t, conn.SetDeadline(time.Now().Add(testTimeout)))
	if got, _ := io.ReadAll(conn); len(got) > 0 { // the connection may be reset
		t.Errorf("got %q from another service", got)
	}
}

func TestDiagnosisWebhookReportsLostLeader(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	nodes := startDiagnosisCluster(t, "any", 3)
	received := &typist{t: t}
	l, err := net.Listen("tcp", internetGateway+":0")
	noError(t, err)
	defer l.Close()
	go http.Serve(l, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(received, r.Body) }))
	nodes[0].runLocal("cluster", "webhook", "set", "ops", "http://"+l.Addr().String())
	nodes[0].awaitOutput("node logs hq", succeeds, `change=promote reason="there were 2 of 3 voters"`)
	for _, node := range nodes[:2] {
		node.stopDaemon()
	}
	nodes[2].awaitOutput("status", anyExit, "no leader")
	await(t, "the alert", func() bool { return strings.Contains(received.screen(), "node n3 reaches none") })
	for _, node := range nodes[:2] {
		node.startDaemon()
	}
	await(t, "the resolution", func() bool { return strings.Contains(received.screen(), "[resolved] The cluster has no leader") })
}
