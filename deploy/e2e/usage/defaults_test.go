package usage

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/frameworks/savings"
)

func startJob(d *e2e.Node, id, run string) {
	d.T.Helper()
	file := filepath.Join(d.T.TempDir(), "job.yaml")
	e2e.NoError(d.T, os.WriteFile(file, fmt.Appendf(nil, "{id: %s, run: {%s}}", id, run), 0o644))
	d.AsAdmin("job", "run", file)
	d.AsAdmin("job", "start", id)
}

func TestRevocableJobFillsANewClusterAndYields_Long(t *testing.T) {
	d := e2e.StartClusterWith(t, testbed.Config{
		Resources: "cpus:2;mem:512;disk:100", Args: []string{yieldOnlyToTasks},
	}).AwaitLeader()
	awaitRunning := func(want int) {
		t.Helper()
		e2e.Await(t, fmt.Sprint(want, " tasks"), func() bool { return strings.Count(d.AsAdmin("task", "list"), "RUNNING") == want })
	}
	began := time.Now()
	startJob(d, "fill", "cmd: exec sleep 900, cpus: 0.1, mem: 128, disk: 25, count: 10, revocable: true")
	awaitRunning(4)
	t.Logf("the job ran after %v", time.Since(began))
	d.RunService("{id: /owner, cmd: exec sleep 900, cpus: 1, mem: 384, disk: 75, ports: []}")
	awaitRunning(2)
	d.AwaitText("which non-revocable tasks now need", "job", "show", "fill")
	d.AwaitText("warming up until", "node", "oversubscription")
}

func TestWaitingRevocableJobSaysThatOversubscriptionIsOff_Long(t *testing.T) {
	d := e2e.StartClusterWith(t, testbed.Config{Args: []string{"--oversubscription", "off"}}).AwaitLeader()
	startJob(d, "extra", "cmd: exit 0, cpus: 0.1, mem: 32, revocable: true")
	d.AwaitText("oversubscription is off", "job", "show", "extra")
	d.AwaitText("oversubscription=auto", "node", "oversubscription")
}

// One service needs 100 MiB for a moment at startup. Another is killed at 64 MiB, and then corrected.
func TestRecommendationsRememberEarlierInstances_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Workers: 1, Voters: 1})
	d := c.AwaitLeader()
	worker := c.OtherNode(d)
	run := func(id, start string, mem int, flags ...string) {
		const service = "{id: %s, cmd: '%s && exec sleep 900', cpus: 1, mem: %d, ports: [], constraints: [[hostname, IS, %s]]}"
		d.RunService(fmt.Sprintf(service, id, start, mem, worker.IP), flags...)
	}
	const spike = "dd if=/dev/zero of=/dev/null bs=100M count=1"
	run("/shop/web", spike, 1024)
	run("/etl/load", spike, 64, "--wait=false")
	d.AwaitText("OOM kill", "service", "show", "/etl/load")
	run("/etl/load", "true", 64)
	d.As(d.Token).MustFail("too little history", "service", "resize", "/shop/web", "--recommended")

	for _, n := range []*e2e.Node{d, worker} {
		n.RestartWith()
		c.AwaitLeader()
		e2e.Await(t, "recommendations above both peaks", func() bool {
			var r savings.Report
			e2e.ParseJSON(t, []byte(worker.AsAdmin("cluster", "savings", "--min-history", "0s", "-o", "json")), &r)
			return !slices.ContainsFunc(r.Workloads, func(w savings.Row) bool { return w.Recommended == nil || w.Recommended.Mem < 128 })
		})
	}
	t.Log(d.AsAdmin("cluster", "savings", "--min-history", "0s"))
	team := worker.As(d.As(d.Token).Must("user", "add", "shop", "--role", "viewer", "--group", "/shop"))
	if out := team.Must("cluster", "savings"); !strings.Contains(out, "/shop/web") || strings.Contains(out, "/etl") {
		t.Errorf("a group sees:\n%s", out)
	}
	d.AsAdmin("service", "resize", "/shop/web", "--recommended", "--min-history", "0s")
	out := d.AsAdmin("service", "show", "/shop/web")
	if regexp.MustCompile(`(?m)^resources .*mem:1024|OOM`).MatchString(out) {
		t.Errorf("after the resize:\n%s", out)
	}
	var resized struct{ ResourceLimits *struct{ Mem *float64 } }
	e2e.ParseJSON(t, []byte(d.AsAdmin("service", "show", "/shop/web", "-o", "json")), &resized)
	if l := resized.ResourceLimits; l == nil || l.Mem == nil || *l.Mem != 1024 {
		t.Errorf("the limits after the resize are %+v, want the earlier mem", l)
	}
	e2e.Await(t, "the metrics of a workload", func() bool {
		_, text := e2e.Get(t, worker.URL()+"/metrics")
		return strings.Contains(text, `muster_workload_memory_peak_bytes{workload="/etl/load"}`)
	})
}

// weighTasks gives the tasks in a top-level cgroup the CPU weight of 16 processes. They then wait mostly for each other,
// even on a busy machine, and other tests still get their turns.
func weighTasks(t *testing.T, cgroup string) {
	file, weight := filepath.Join("/sys/fs/cgroup/cpu", cgroup, "cpu.shares"), "16384"
	if _, err := os.Stat("/sys/fs/cgroup/cgroup.controllers"); err == nil {
		file, weight = filepath.Join("/sys/fs/cgroup", cgroup, "cpu.weight"), "1600"
	}
	e2e.NoError(t, os.WriteFile(file, []byte(weight), 0))
}

func TestStarvedServiceNamesItsNeighbor_Long(t *testing.T) {
	cgroup := fmt.Sprint("muster-test-starved-", os.Getpid())
	t.Setenv("MUSTER_CGROUPS_ROOT", cgroup) // also inherited by `muster purge`
	d := e2e.StartCluster(t, 1).AwaitLeader()
	busy := fmt.Sprintf(spinning, 0)
	d.RunService(fmt.Sprintf("{id: /shop/web, cmd: %q, cpus: 0.02, ports: []}", busy))
	weighTasks(t, cgroup)
	d.RunService("{id: /shop/quiet, cmd: exec sleep 900, cpus: 0.1, ports: []}")
	d.RunService(fmt.Sprintf("{id: /shop/capped, cmd: %q, cpus: 0.05, resourceLimits: {cpus: 0.05}, ports: []}", fmt.Sprintf(spinning, 1)))
	startJob(d, "etl.load", fmt.Sprintf("cmd: %q, cpus: 0.05, mem: 32, count: 3", busy))
	team := d.As(d.As(d.Token).Must("user", "add", "shop", "--role", "viewer", "--group", "/shop"))
	e2e.AwaitFor(t, 3*time.Minute, "both problems", func() bool {
		_, text := e2e.Get(t, d.URL()+"/muster/v1/problems")
		return strings.Contains(text, "mostly behind job etl.load") && strings.Contains(text, "service_throttled")
	})
	out := team.Must("status") + team.Must("service", "show", "/shop/web")
	if t.Log(out); strings.Count(out, "another team's") != 2 || strings.Contains(out, "etl.") || strings.Contains(out, "quiet waited") {
		t.Error("the group must see its own problems, and no other group's names")
	}
}
