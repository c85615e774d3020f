package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// service is a service's status as returned by the API.
type service struct {
	Instances   int `json:"instances"`
	Healthy     int `json:"tasksHealthy"`
	Deployments []struct{ ID string }
	Tasks       []instance
}

type instance struct{ ID, Host, State string }

// service queries the node for a service. It returns the zero value while the cluster has no leader.
func (d *daemon) service(id string) service {
	var answer struct{ App service }
	_ = d.GetJSON(d.t.Context(), "/v2/apps/"+id, &answer) // an error yields the zero value
	return answer.App
}

// A service keeps its instance count when the leader, an instance or a node dies. Only dead instances are replaced.
func TestServiceSurvivesLeaderFailure(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.settled()
	other := c.other(leader)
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
	other.muster("service", "run", file, "--api", other.API())
	before := other.service("shop/web")
	if before.Healthy != 3 || len(before.Deployments) != 0 {
		t.Fatalf("unexpected status of the running service: %+v", before)
	}
	pids := map[string]int{}
	for _, d := range c.nodes {
		for _, task := range before.Tasks {
			if task.Host == d.IP {
				pids[task.ID] = tasksOf(t, d, task.ID)[task.ID].PID
			}
		}
	}

	leader.Kill()
	killed := before.Tasks[slices.IndexFunc(before.Tasks, func(i instance) bool { return i.Host == other.IP })].ID
	if err := unix.Kill(pids[killed], unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	leader.start()
	healed := before
	await(t, "the service to recover", func() bool {
		healed = other.service("shop/web")
		return healed.Healthy == 3 && len(healed.Tasks) == 3 && !slices.ContainsFunc(healed.Tasks, func(i instance) bool { return i.ID == killed })
	})
	for _, task := range before.Tasks {
		if task.ID != killed && (!slices.Contains(healed.Tasks, task) || unix.Kill(pids[task.ID], 0) != nil) {
			t.Errorf("%s on %s was restarted although it was running: %+v", task.ID, task.Host, healed.Tasks)
		}
	}

	other.muster("service", "stop", "shop/web", "--api", other.API())
	for id, pid := range pids {
		if arguments(fmt.Sprint("/proc/", pid)) != "" { // an exited process has no arguments, even if its PID still exists
			t.Errorf("%s is still running after its service was deleted", id)
		}
	}
}

// When a service's instance is replaced, the new instance gets the same volume. The volume is deleted only on request.
func TestServiceKeepsItsData(t *testing.T) {
	t.Parallel()
	d := newCluster(t, 1).settled()
	file := filepath.Join(t.TempDir(), "db.json")
	if err := os.WriteFile(file, []byte(`{
		"id": "/db", "cmd": "echo started >> data/log; cat data/log; exec sleep 1000", "cpus": 0.1, "mem": 32,
		"container": {"volumes": [{"containerPath": "data", "persistent": {"size": 8}}]}
	}`), 0o644); err != nil {
		t.Fatal(err)
	}
	d.muster("service", "run", file, "--api", d.API())
	d.muster("service", "restart", "db", "--api", d.API())
	await(t, "the first instance's output", func() bool {
		return string(d.muster("service", "logs", "db", "--api", d.API())) == "started\nstarted\n"
	})
	if _, err := command("service", "stop", "db", "--api", d.API()); err == nil || !strings.Contains(err.Error(), "--wipe") {
		t.Errorf("deleting a service with data: got %v, want an error that mentions --wipe", err)
	}
	d.muster("service", "stop", "--wipe", "db", "--api", d.API())
	await(t, "the service's resources to be released", func() bool {
		return !strings.Contains(string(d.muster("resources", d.Name, "--api", d.API())), "marathon_task_id")
	})
}
