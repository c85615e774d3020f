package services

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// A service keeps its instance count when the leader, an instance or a node dies. Only dead instances are replaced.
func TestServiceSurvivesLeaderFailure(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	other := c.OtherNode(leader)
	file := filepath.Join(t.TempDir(), "web.yaml")
	if err := os.WriteFile(file, []byte(`
id: /shop/web
cmd: touch up; exec sleep 1000
instances: 3
cpus: 0.1
mem: 32
constraints: [[hostname, UNIQUE]]
healthChecks: [{protocol: COMMAND, command: {value: test -e up}, delaySeconds: 0, intervalSeconds: 0.5}]
`), 0o644); err != nil {
		t.Fatal(err)
	}
	other.CLI("service", "run", file, "--api", other.API())
	before := other.Service("shop/web")
	if before.Healthy != 3 || len(before.Deployments) != 0 {
		t.Fatalf("unexpected status of the running service: %+v", before)
	}
	pids := map[string]int{}
	for _, d := range c.Nodes {
		for _, task := range before.Tasks {
			if task.Host == d.IP {
				pids[task.ID] = e2e.AwaitUsage(t, d, task.ID)[task.ID].PID
			}
		}
	}

	leader.Kill()
	killed := before.Tasks[slices.IndexFunc(before.Tasks, func(i e2e.Instance) bool { return i.Host == other.IP })].ID
	if err := unix.Kill(pids[killed], unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	leader.MustStart()
	healed := before
	e2e.Await(t, "the service to recover", func() bool {
		healed = other.Service("shop/web")
		return healed.Healthy == 3 && len(healed.Tasks) == 3 && !slices.ContainsFunc(healed.Tasks, func(i e2e.Instance) bool { return i.ID == killed })
	})
	for _, task := range before.Tasks {
		if task.ID != killed && (!slices.Contains(healed.Tasks, task) || unix.Kill(pids[task.ID], 0) != nil) {
			t.Errorf("%s on %s was restarted although it was running: %+v", task.ID, task.Host, healed.Tasks)
		}
	}

	other.CLI("service", "rm", "shop/web", "--api", other.API())
	for id, pid := range pids {
		if testbed.CommandLine(fmt.Sprint("/proc/", pid)) != "" { // an exited process has no arguments, even if its PID still exists
			t.Errorf("%s is still running after its service was deleted", id)
		}
	}
}

// When a service's instance is replaced, the new instance gets the same volume. The volume is deleted only on request.
func TestServiceKeepsItsData(t *testing.T) {
	t.Parallel()
	d := e2e.StartCluster(t, 1).AwaitLeader()
	file := filepath.Join(t.TempDir(), "db.json")
	if err := os.WriteFile(file, []byte(`{
		"id": "/db", "cmd": "echo started >> data/log; cat data/log; exec sleep 1000", "cpus": 0.1, "mem": 32,
		"container": {"volumes": [{"containerPath": "data", "persistent": {"size": 8}}]}
	}`), 0o644); err != nil {
		t.Fatal(err)
	}
	d.CLI("service", "run", file, "--api", d.API())
	d.CLI("service", "restart", "db", "--api", d.API())
	e2e.Await(t, "the first instance's output", func() bool {
		return string(d.CLI("service", "logs", "db", "--api", d.API())) == "started\nstarted\n"
	})
	if _, err := e2e.TryCLI("service", "rm", "db", "--api", d.API()); err == nil || !strings.Contains(err.Error(), "--wipe") {
		t.Errorf("deleting a service with data: got %v, want an error that mentions --wipe", err)
	}
	d.CLI("service", "rm", "--wipe", "db", "--api", d.API())
	e2e.Await(t, "the service's resources to be released", func() bool {
		return !strings.Contains(string(d.CLI("node", "resources", d.Name, "--api", d.API())), "marathon_task_id")
	})
}
