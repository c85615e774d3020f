package services

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// defaultsCluster is a secured cluster of two machines. The test itself is a client outside it.
type defaultsCluster struct {
	t            *testing.T
	leader, shop *e2e.Machine
}

func TestDefaultsOpenNoPortAndLoseNoFile_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	flags := []string{"--agent-ping-timeout", "1s", "--max-agent-ping-timeouts", "4"}
	all := e2e.StartReachableMachines(t, flags, flags)
	c := defaultsCluster{t, all[0], all[1]}
	c.leader.CLI("image", "push", e2e.ComposeImage(t))
	c.leader.CLI("image", "push", e2e.ComposeImageWith(t, "store", "/data"))

	c.checkLoopbackIsClosed()
	c.checkPortMappingsApply()
	c.checkDeployersService()
	c.checkComposeContainers()
}

type shownTask struct {
	ID, Host, State string
	Ports           []int
}

func (c defaultsCluster) tasksOf(service string) []shownTask {
	var shown struct{ Tasks []shownTask }
	e2e.ParseJSON(c.t, c.leader.CLI("service", "show", service, "-o", "json"), &shown)
	return shown.Tasks
}

// answers reports whether any machine accepts a connection from outside the cluster.
func (c defaultsCluster) answers(port int) bool {
	return slices.ContainsFunc([]*e2e.Machine{c.leader, c.shop}, func(m *e2e.Machine) bool {
		conn, err := net.DialTimeout("tcp", net.JoinHostPort(m.Address, fmt.Sprint(port)), e2e.Timeout)
		if err == nil {
			conn.Close()
		}
		return err == nil
	})
}

func (c defaultsCluster) checkLoopbackIsClosed() {
	var listener net.Listener
	e2e.NoError(c.t, c.leader.Do(func() (err error) {
		listener, err = net.Listen("tcp", "127.0.0.1:0")
		return err
	}))
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "local") })}
	go server.Serve(listener)
	defer server.Close()

	for flags, want := range map[string]string{"--follow": "refused", "--follow --network host": "local"} {
		args := strings.Fields("run --image box --shell --node " + c.leader.Name + " " + flags)
		out := c.leader.CLI(append(args, "wget -qO- "+listener.Addr().String()+" 2>&1; true")...)
		if !strings.Contains(string(out), want) {
			c.t.Errorf("run %s: got %q, want %q", flags, out, want)
		}
	}
}

func (c defaultsCluster) checkPortMappingsApply() {
	out := c.leader.RunWithInput(`{id: mapped, cpus: 0.1, mem: 32, cmd: exec httpd -f -p 80,
  healthChecks: [{protocol: TCP, intervalSeconds: 1}],
  container: {docker: {image: box}, portMappings: [{containerPort: 80, hostPort: 31080}]}}`, "service", "run", "-")
	if !c.answers(31080) || c.answers(80) {
		c.t.Errorf("the mapping does not apply:\n%s", out)
	}
	if out := string(c.leader.CLI("service", "show", "mapped")); !strings.Contains(out, "outside the cluster") {
		c.t.Errorf("service show omits the host port:\n%s", out)
	}
}

func (c defaultsCluster) checkDeployersService() {
	c.leader.CLI("group", "set", "/team", "--allow", "no-image")
	token := c.leader.CLI("user", "add", "ann", "--role", "deployer", "--group", "/team")
	c.t.Setenv("MUSTER_TOKEN", strings.TrimSpace(string(token)))
	defer func() { e2e.NoError(c.t, os.Unsetenv("MUSTER_TOKEN")) }()

	deploy := func(release string) {
		c.leader.CLI("run", "--detach", "--name", "web", "--image", "store", "--port", "http=8080", "--check", "/seed",
			"--shell", "trap exit TERM; echo -n "+release+" >>/data/seed; httpd -p 8081; httpd -f -p $PORT_HTTP -h /data & wait")
	}
	deploy("1")
	deploy("2")
	out := c.leader.CLI("run", "--follow", "--image", "box", "--shell",
		"until busybox timeout 2 wget -qO- web:8080/seed; do sleep 0.1; done")
	if string(out) != "seed,12" {
		c.t.Errorf("the image's VOLUME has %q after an update", out)
	}

	c.leader.CLI("run", "--detach", "--name", "plain", "--port", "http=8080", "--check", "true", "--", "sleep", "999")
	for _, service := range []string{"web", "plain"} {
		if tasks := c.tasksOf(service); len(tasks) != 1 || len(tasks[0].Ports) > 0 {
			c.t.Errorf("%s: got %+v, want one task without host ports", service, tasks)
		}
	}
	if c.answers(8080) || c.answers(8081) {
		c.t.Error("a client outside the cluster reaches the service")
	}
	_, err := c.leader.TryCLI("run", "--image", "box", "--network", "host", "--", "sh", "-c", ":")
	if !strings.Contains(fmt.Sprint(err), "the host network") {
		c.t.Errorf("--network host without the allowance: got %v", err)
	}
}

func (c defaultsCluster) checkComposeContainers() {
	project := e2e.NewComposeProject(c.t)
	project.Write(`app: {<<: *box, deploy: {replicas: 2},
  command: [sh, -c, 'trap exit TERM; echo -n "Migrating... "; sleep 9999 & wait']}`, "")
	c.leader.CLI("compose", "-f", project.File, "up", "--detach", "--wait")
	logs := c.leader.StartCLI("compose", "-f", project.File, "logs", "--follow")
	e2e.Await(c.t, "the unfinished lines", func() bool { return strings.Count(logs.Stdout.String(), "| Migrating... ") == 2 })
	if out := logs.Stdout.String(); strings.Count(out, "\n") != 1 {
		c.t.Errorf("got %q, want one line for each container", out)
	}

	tasks := c.tasksOf("shop/app")
	at := slices.IndexFunc(tasks, func(t shownTask) bool { return t.Host == c.shop.Name })
	if at < 0 {
		c.t.Fatalf("no replica runs on %s: %+v", c.shop.Name, tasks)
	}
	original := tasks[at].ID
	c.leader.CLI("task", "exec", original, "--", "sh", "-c", "echo kept >/own")
	awaitReplicas := func(what string, hasOriginal bool) {
		e2e.Await(c.t, what, func() bool {
			tasks := c.tasksOf("shop/app")
			return len(tasks) == 2 && tasks[0].State == "TASK_RUNNING" && tasks[1].State == "TASK_RUNNING" &&
				(tasks[0].ID == original || tasks[1].ID == original) == hasOriginal
		})
	}

	c.shop.PartitionFrom(netip.MustParseAddr(c.leader.Address))
	awaitReplicas("a replacement", false)
	c.shop.PartitionFrom()
	awaitReplicas("the original to take over", true)
	if out := c.leader.CLI("task", "exec", original, "--", "cat", "/own"); string(out) != "kept\n" {
		c.t.Errorf("the original container has %q", out)
	}
}
