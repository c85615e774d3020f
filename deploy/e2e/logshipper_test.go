package e2e

import (
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e/hosts"
	"muster/isolate/isolatetest"
)

// The manual's example, with the real rsyslog.
func TestLogShipperExample_Long(t *testing.T) {
	t.Parallel()
	_, err := os.Stat("/usr/sbin/rsyslogd")
	isolatetest.SkipUnless(t, err == nil, "rsyslog")
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	noError(t, hosts.Bridge("wan", internetGateway+"/24"))
	server, err := net.Listen("tcp", internetGateway+":514")
	noError(t, err)
	defer server.Close()
	received := &typist{t: t}
	go func() {
		for conn, err := server.Accept(); err == nil; conn, err = server.Accept() {
			go io.Copy(received, conn)
		}
	}()
	node := (&fleet{t: t, dir: t.TempDir()}).powerOn("hq", "198.18.0.1", internetGateway, nil)
	node.runLocal("init")
	node.begin("--host-path-volumes", "/var/lib/muster/agent/slaves:ro", "--gc-disk-headroom", "0")
	node.awaitOutput("node agents", anyExit, "hq")
	node.awaitOutput("service list", succeeds) // the scheduler may start after the agent has registered
	example := func(name string) string {
		text, err := os.ReadFile("../examples/logs/" + name)
		noError(t, err)
		return strings.ReplaceAll(string(text), "logs.example.org", internetGateway)
	}
	node.runWithInput(example("rsyslog.conf"), "config", "set", "/logs/rsyslog")
	node.runWithInput(example("follow.py"), "config", "set", "/logs/follow")
	node.runWithInput(example("shipper.yaml"), "service", "run", "-")
	const command = "while :; do echo sold; echo jammed >&2; sleep 1; done"
	const links = "mkdir -p private containers/a; echo linked > private/stdout; ln -s ../private containers/b; " +
		"ln -s ../../private/stdout containers/a/stdout; mkfifo containers/a/stderr; "
	node.runLocal("run", "-d", "--name", "till", "--user", "nobody", "-e", "CONTAINER_LOGGER_MAX_STDOUT_SIZE=1MB", "--shell",
		"--", links+"seq -f %1000g 1100; until [ -e stdout.1 ]; do sleep 1; done; "+command) // shipping continues after a rotation
	node.runWithInput(`{id: /pod, containers: [{name: a, resources: {cpus: 0.1, mem: 32},
  exec: {command: {shell: "`+command+`"}}}]}`, "service", "run", "-")
	defer func() {
		if t.Failed() {
			t.Logf("rsyslog:\n%s", node.runLocal("service", "logs", "logs/shipper", "--stderr"))
		}
	}()
	for _, line := range []string{`hq muster - - - till\.\S+ stdout sold`, `till\.\S+ stderr jammed`, `pod\.\S+ stdout sold`} {
		await(t, line, func() bool { return regexp.MustCompile(line).MatchString(received.screen()) })
	}
	lines := func() int { return strings.Count(received.screen(), "jammed") }
	before := lines()
	await(t, "further output", func() bool { return lines() > before+2 })
	if strings.Contains(received.screen(), "linked") {
		t.Error("the shipper has followed a task's link")
	}
}
