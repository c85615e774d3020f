package services

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/deploy/e2e"
)

// podStatus is a pod's status as returned by the API.
type podStatus struct {
	Status    string
	Instances []struct {
		ID, Status string
		Containers []struct{ Name, ContainerID string }
	}
}

func podStatusOf(d *e2e.Node, id string) (s podStatus) {
	_ = d.GetJSON(d.T.Context(), "/v2/pods/"+id+"::status", &s) // a transient error yields an empty status
	return s
}

// A pod behaves like any other service: its containers are health-checked, replaced and scaled as a unit.
func TestPodRunsAsService(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 1)
	d := c.AwaitLeader()
	secrets := t.TempDir()
	if err := os.WriteFile(filepath.Join(secrets, "token"), []byte("hush"), 0o600); err != nil {
		t.Fatal(err)
	}
	d.RestartWith("--secret-dir", secrets)
	c.AwaitLeader()
	file := filepath.Join(t.TempDir(), "pod.yaml")
	if err := os.WriteFile(file, []byte(`
id: /shop/pod
environment: {TOKEN: {secret: token}}
secrets: {token: {source: token}}
containers:
- name: writer
  exec: {command: {shell: 'echo "$TOKEN of $MARATHON_CONTAINER_ID" > shared/new; mv shared/new shared/up; exec sleep 1000'}}
  resources: {cpus: 0.1, mem: 32}
  volumeMounts: [{name: between, mountPath: shared}]
- name: reader
  exec: {command: {shell: 'until test -e shared/up; do sleep 0.05; done; cat shared/up; exec sleep 1000'}}
  resources: {cpus: 0.1, mem: 32}
  healthCheck: {exec: {command: {shell: test -e shared/up}}, delaySeconds: 0, intervalSeconds: 0.5}
  volumeMounts: [{name: between, mountPath: shared, readOnly: true}]
volumes: [{name: between}]
`), 0o644); err != nil {
		t.Fatal(err)
	}
	d.CLI("service", "run", file, "--api", d.API())
	before := podStatusOf(d, "shop/pod")
	if before.Status != "STABLE" || len(before.Instances) != 1 || len(before.Instances[0].Containers) != 2 {
		t.Fatalf("unexpected status of the running pod: %+v", before)
	}
	e2e.Await(t, "one container to read the other's output", func() bool {
		return strings.Contains(string(d.CLI("service", "logs", "shop/pod", "--api", d.API())), "reader  hush of writer\n")
	})

	writer := before.Instances[0].Containers[0].ContainerID
	if err := unix.Kill(e2e.AwaitUsage(t, d, writer)[writer].PID, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	e2e.Await(t, "the instance to restart with new containers", func() bool {
		now := podStatusOf(d, "shop/pod")
		return now.Status == "STABLE" && len(now.Instances) == 1 && now.Instances[0].ID == before.Instances[0].ID &&
			now.Instances[0].Containers[0].ContainerID != writer
	})
	d.CLI("service", "scale", "shop/pod", "2", "--api", d.API())
	if now := podStatusOf(d, "shop/pod"); now.Status != "STABLE" || len(now.Instances) != 2 {
		t.Errorf("unexpected pod status after scaling to 2: %+v", now)
	}
	d.CLI("service", "rm", "shop/pod", "--api", d.API())
}

// If all instances fail their health checks at the same time, for example because a shared dependency is down, no
// instance is killed.
func TestMassHealthCheckFailureKillsNoInstance(t *testing.T) {
	t.Parallel()
	d := e2e.StartCluster(t, 1).AwaitLeader()
	needed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer needed.Close()
	_, port, err := net.SplitHostPort(needed.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "web.json")
	if err := os.WriteFile(file, []byte(`{"id": "/web", "cmd": "exec sleep 1000", "instances": 3, "cpus": 0.1, "mem": 32, "healthChecks": [
		{"protocol": "COMMAND", "command": {"value": "true"}, "delaySeconds": 0, "intervalSeconds": 0.5},
		{"protocol": "MESOS_TCP", "port": `+port+`, "delaySeconds": 0, "intervalSeconds": 0.5, "gracePeriodSeconds": 0, "maxConsecutiveFailures": 2}
	]}`), 0o644); err != nil {
		t.Fatal(err)
	}
	d.CLI("service", "run", file, "--api", d.API())
	before := d.Service("web")
	if err := needed.Close(); err != nil {
		t.Fatal(err)
	}
	e2e.Await(t, "the unhealthy replacement to be killed", func() bool {
		return strings.Contains(string(d.CLI("service", "show", "web", "-o", "json", "--api", d.API())), "lastTaskFailure")
	})
	now := d.Service("web")
	for _, task := range before.Tasks {
		if !slices.Contains(now.Tasks, task) {
			t.Errorf("task %s was stopped along with the others, want it to keep running: %+v", task.ID, now.Tasks)
		}
	}
	// The failures began right after the deployment, so they count against it.
	e2e.Await(t, "the list to name the failing check", func() bool {
		list := string(d.CLI("service", "list", "--api", d.API()))
		return strings.Contains(list, "the deployment has failed") && strings.Contains(list, "TCP health check failed") &&
			strings.Contains(list, " unhealthy")
	})
	d.CLI("service", "rm", "web", "--api", d.API())
}
