package services

import (
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
	"muster/isolate/isolatetest"
)

// The manual's example, with the real rsyslog.
func TestLogShipperExample_Long(t *testing.T) {
	_, err := os.Stat("/usr/sbin/rsyslogd")
	isolatetest.SkipUnless(t, err == nil, "rsyslog")
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.NoError(t, hosts.Bridge("wan", e2e.InternetGateway+"/24"))
	server, err := net.Listen("tcp", e2e.InternetGateway+":514")
	e2e.NoError(t, err)
	defer server.Close()
	received := &e2e.Terminal{T: t}
	go func() {
		for conn, err := server.Accept(); err == nil; conn, err = server.Accept() {
			go io.Copy(received, conn)
		}
	}()
	node := e2e.PowerOn(t, t.TempDir(), "hq", "198.18.0.1", e2e.InternetGateway, nil)
	node.InitCluster()
	node.Start("--host-path-volumes", "/var/lib/muster/agent/slaves:ro", "--gc-disk-headroom", "0")
	node.AwaitOutput("node resources", e2e.AnyExit, "hq")
	node.AwaitOutput("service list", e2e.Succeeds) // the scheduler may start after the agent has registered
	example := func(name string) string {
		text, err := os.ReadFile("../../examples/logs/" + name)
		e2e.NoError(t, err)
		return strings.ReplaceAll(string(text), "logs.example.org", e2e.InternetGateway)
	}
	node.RunWithInput(example("rsyslog.conf"), "config", "set", "/logs/rsyslog")
	node.RunWithInput(example("follow.py"), "config", "set", "/logs/follow")
	node.RunWithInput(example("shipper.yaml"), "service", "run", "-")
	const command = "while :; do echo sold; echo jammed >&2; sleep 1; done"
	const links = "mkdir -p private containers/a; echo linked > private/stdout; ln -s ../private containers/b; " +
		"ln -s ../../private/stdout containers/a/stdout; mkfifo containers/a/stderr; "
	node.AsRoot("run", "-d", "--name", "till", "--user", "nobody", "-e", "CONTAINER_LOGGER_MAX_STDOUT_SIZE=1MB", "--shell",
		"--", links+"seq -f %1000g 1100; until [ -e stdout.1 ]; do sleep 1; done; "+command) // shipping continues after a rotation
	node.RunWithInput(`{id: /pod, containers: [{name: a, resources: {cpus: 0.1, mem: 32},
  exec: {command: {shell: "`+command+`"}}}]}`, "service", "run", "-")
	defer func() {
		if t.Failed() {
			t.Logf("rsyslog:\n%s", node.AsRoot("service", "logs", "logs/shipper", "--stderr"))
		}
	}()
	for _, line := range []string{`hq muster - - - till\.\S+ stdout sold`, `till\.\S+ stderr jammed`, `pod\.\S+ stdout sold`} {
		e2e.Await(t, line, func() bool { return regexp.MustCompile(line).MatchString(received.Screen()) })
	}
	lines := func() int { return strings.Count(received.Screen(), "jammed") }
	before := lines()
	e2e.Await(t, "further output", func() bool { return lines() > before+2 })
	if strings.Contains(received.Screen(), "linked") {
		t.Error("the shipper has followed a task's link")
	}
}
