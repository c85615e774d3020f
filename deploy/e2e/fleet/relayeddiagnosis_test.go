//go:build release

package fleet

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

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
)

// Both nodes are behind symmetric NATs, so they reach each other only through a relay. The gateway has no agent.
func TestDiagnosisThroughARelay(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	f := &fleet{t: t, dir: t.TempDir()}
	e2e.NoError(t, hosts.Bridge("wan", e2e.InternetGateway+"/24"))
	hq := f.powerOn("hq", "198.18.0.1", e2e.InternetGateway, nil)
	hq.AsRoot("init", "--insecure")
	hq.Start("--voters", "1")
	hq.AwaitOutput("node resources", e2e.AnyExit, "hq")
	token := regexp.MustCompile(`muster_\S+`).Find(hq.AsRoot("user", "add", "ada", "--role", "admin"))
	t.Setenv("MUSTER_TOKEN", string(token))
	var nodes []*e2e.Site
	for i, role := range []string{"worker", "gateway"} {
		router, err := hosts.SymmetricRouter(f.dir, role+"-nat", fmt.Sprintf("198.18.0.%d/24", i+2), "wan")
		node := f.powerOn(role, "192.168.1.10", "192.168.1.1", e2e.AdoptHost(t, router, err))
		var join struct{ Token string }
		e2e.ParseJSON(t, hq.AsRoot("token", "create", "--role", role, "-o", "json"), &join)
		node.AsRoot("join", join.Token)
		node.Start("--node-shell")
		nodes = append(nodes, node)
	}
	worker, gateway := nodes[0], nodes[1]
	worker.AwaitOutput("node doctor gateway", e2e.AnyExit, "this node is a gateway")
	worker.AwaitOutput("node logs gateway", e2e.AnyExit, "level=INFO")
	worker.AwaitOutput("status -o json", e2e.AnyExit, `"via": "relay"`)
	if got := worker.RunWithInput("typed\n", "node", "shell", "gateway", "--", "sh", "-c", "hostname; cat"); got != "gateway\ntyped\n" {
		t.Errorf("the shell printed %q", got)
	}
	hq.AwaitOutput("cluster audit", e2e.AnyExit, "hostname; cat")

	hq.AsRoot("run", "-d", "--name", "echo", "--node", "worker", "--port", "echo", "--shell", "--",
		"exec busybox nc -ll -p $PORT_ECHO -e cat")
	address, stop := startForwarding(gateway.Machine, f.dir, "echo", "echo")
	defer stop()
	awaitTCPEcho(gateway.Machine, address)
	hq.AsRoot("service", "restart", "echo")
	awaitTCPEcho(gateway.Machine, address)

	hq.RunWithInput(`{id: /pod, containers: [{name: a, resources: {cpus: 0.1, mem: 32},
  exec: {command: {shell: "echo jammed; exit 3"}}}]}`, "service", "run", "--wait=false", "-")
	gateway.AwaitOutput("task failures pod", e2e.AnyExit, "status 3")

	terminal := worker.RunInTerminal("node", "shell", "gateway")
	_, err := terminal.Keys.WriteString("tty\n")
	e2e.NoError(t, err)
	e2e.Await(t, "a terminal", func() bool { return strings.Contains(terminal.Screen(), "/dev/pts/") })
	gateway.Node.Kill()
	e2e.Await(t, "the session to end", func() bool { return strings.Contains(terminal.Screen(), "interrupted") })
}

// startDiagnosisCluster starts a secured cluster of hq and further nodes of one role, named n2, n3 and so on.
func startDiagnosisCluster(t *testing.T, role string, size int) []*e2e.Site {
	f := &fleet{t: t, dir: t.TempDir()}
	e2e.NoError(t, hosts.Bridge("wan", e2e.InternetGateway+"/24"))
	hq := f.powerOn("hq", "198.18.0.1", e2e.InternetGateway, nil)
	t.Setenv("MUSTER_TOKEN", string(regexp.MustCompile(`muster_\S+`).Find(hq.AsRoot("init", "--admin", "ada"))))
	hq.Start()
	hq.AwaitOutput("node resources", e2e.Succeeds, "hq")
	nodes := []*e2e.Site{hq}
	for i := 2; i <= size; i++ {
		node := f.powerOn(fmt.Sprint("n", i), fmt.Sprint("198.18.0.", i), e2e.InternetGateway, nil)
		var join struct{ Token string }
		e2e.ParseJSON(t, hq.AsRoot("token", "create", "--role", role, "-o", "json"), &join)
		node.AsRoot("join", join.Token)
		node.Start("--node-shell")
		hq.AwaitOutput("node resources", e2e.Succeeds, " "+node.Name+" ")
		nodes = append(nodes, node)
	}
	return nodes
}

func TestDiagnosisSessionsEndOnRevocation(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	hq := startDiagnosisCluster(t, "worker", 2)[0]
	hq.AsRoot("run", "-d", "--name", "echo", "--node", "n2", "--port", "echo", "--shell", "--",
		"exec busybox nc -ll -p $PORT_ECHO -e cat")
	first := os.Getenv("MUSTER_TOKEN")
	second := regexp.MustCompile(`muster_([^_]+)_\S+`).FindStringSubmatch(string(hq.AsRoot("user", "token", "create", "ada")))
	t.Setenv("MUSTER_TOKEN", second[0])
	address, stop := startForwarding(hq.Machine, t.TempDir(), "echo", "echo")
	defer stop()
	awaitTCPEcho(hq.Machine, address)
	conn, err := hq.Node.Dial(t.Context(), "tcp", address)
	e2e.NoError(t, err)
	defer conn.Close()
	_, err = conn.Write([]byte("x"))
	e2e.NoError(t, err)
	_, err = conn.Read(make([]byte, 1))
	e2e.NoError(t, err)
	terminal := hq.RunInTerminal("node", "shell", "n2")
	_, err = terminal.Keys.WriteString("tty\n")
	e2e.NoError(t, err)
	e2e.Await(t, "a terminal", func() bool { return strings.Contains(terminal.Screen(), "/dev/pts/") })

	t.Setenv("MUSTER_TOKEN", first)
	hq.AsRoot("user", "token", "rm", second[1])
	e2e.Await(t, "the session to end", func() bool { return strings.Contains(terminal.Screen(), "interrupted") })
	hq.AwaitOutput("node logs n2", e2e.Succeeds, "node shell closed")
	e2e.NoError(t, conn.SetDeadline(time.Now().Add(e2e.Timeout)))
	if _, err := io.ReadAll(conn); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the forwarded connection is still open")
	}
}

func TestDiagnosisForwardingStaysWithItsService(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	hq := startDiagnosisCluster(t, "", 1)[0]
	hq.AsRoot("run", "-d", "--name", "db", "--network", "muster", "--", "busybox", "nc", "-ll", "-p", "7000", "-e", "cat")
	hq.RunWithInput(`{id: /other/pod, networks: [{mode: container/bridge}], containers: [{name: db,
  resources: {cpus: 0.1, mem: 32}, exec: {command: {shell: "exec busybox nc -ll -p 7000 -e echo other"}}}]}`,
		"service", "run", "-")
	address, stop := startForwarding(hq.Machine, t.TempDir(), "db", "0:7000")
	defer stop()
	awaitTCPEcho(hq.Machine, address)
	hq.AsRoot("service", "rm", "db")
	conn, err := hq.Node.Dial(t.Context(), "tcp", address)
	e2e.NoError(t, err)
	defer conn.Close()
	e2e.NoError(t, conn.SetDeadline(time.Now().Add(e2e.Timeout)))
	if got, _ := io.ReadAll(conn); len(got) > 0 { // the connection may be reset
		t.Errorf("got %q from another service", got)
	}
}

func TestDiagnosisWebhookReportsLostLeader(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	nodes := startDiagnosisCluster(t, "any", 3)
	received := &e2e.Terminal{T: t}
	l, err := net.Listen("tcp", e2e.InternetGateway+":0")
	e2e.NoError(t, err)
	defer l.Close()
	go http.Serve(l, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(received, r.Body) }))
	nodes[0].AsRoot("cluster", "webhook", "set", "ops", "http://"+l.Addr().String())
	nodes[0].AwaitOutput("node logs hq", e2e.Succeeds, `change=promote reason="there were 2 of 3 voters"`)
	for _, node := range nodes[:2] {
		node.StopDaemon()
	}
	nodes[2].AwaitOutput("status", e2e.AnyExit, "no leader")
	e2e.Await(t, "the alert", func() bool { return strings.Contains(received.Screen(), "node n3 reaches none") })
	for _, node := range nodes[:2] {
		node.StartDaemon()
	}
	e2e.Await(t, "the resolution", func() bool { return strings.Contains(received.Screen(), "[resolved] The cluster has no leader") })
}
