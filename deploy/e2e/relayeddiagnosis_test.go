//go:build release

package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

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
