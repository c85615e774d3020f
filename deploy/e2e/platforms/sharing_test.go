//go:build sharing

package platforms

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/e2e/kubernetes/fixture"
	"muster/isolate/isolatetest"
)

const (
	sharingGracePeriod = 5 * time.Second
	workersPerNode     = 2 // a worker is a task with one CPU: a pod, a Spark executor or a NodeManager
)

// sharingWeights add up to the number of workers that fit. Each system has work for more than its share.
var sharingWeights = map[string]int{"kubernetes": 3, "yarn": 2, "spark": 1}

// sharedCluster has three nodes for Kubernetes, Spark and YARN.
type sharedCluster struct {
	*fixture.Cluster
	t    *testing.T
	yarn *yarnCluster
}

// Shares follow the weights, a late guarantee is met, and all jobs survive the evictions and the leader's death.
func TestSharingBetweenKubernetesSparkAndYARN(t *testing.T) {
	c := startSharedCluster(t)
	e2e.NoError(t, c.PushBusybox(t.Context()))
	e2e.NoError(t, c.Create(t.Context(), "--min-nodes", "3", "--timeout", "10m"))
	mapReduce := c.submitMapReduce()
	c.reserveFreeCPUs()
	jobs := []heldJob{mapReduce, c.submitKubernetesJob(), c.submitSparkJob()}
	for _, job := range jobs {
		job.awaitDemand()
	}
	c.checkSharesFollowWeights()
	for _, job := range jobs {
		job.awaitRunning()
	}
	c.checkGuaranteeIsMet()

	leader := c.leader()
	leader.Daemon.Kill()
	for _, job := range jobs {
		job.release()
	}
	t.Logf("killed the leader %s; the new leader is %s", leader.Name, c.leader().Name)
	e2e.NoError(t, leader.Daemon.Start())
	c.leader()
	for _, job := range slices.Backward(jobs) { // Spark first, because it keeps its executors until it exits
		job.checkResult()
	}
}

func startSharedCluster(t *testing.T) *sharedCluster {
	isolatetest.NeedRoot(t)
	yarn := prepareYARN(t)
	cfg := fixture.Config{Bin: filepath.Dir(e2e.Binary), Dir: t.TempDir(), DaemonArgs: []string{
		"--resources", fmt.Sprintf("cpus:%d;mem:16384", workersPerNode+1), // one CPU is for the systems' daemons
		"--reclaim", "--reclaim-grace-period", sharingGracePeriod.String(),
	}}
	cfg.DaemonArgs = append(cfg.DaemonArgs, yarn.daemonArgs()...)
	started, err := fixture.Start(t.Context(), cfg)
	e2e.NoError(t, err)
	c := &sharedCluster{Cluster: started, t: t, yarn: yarn}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Logs())
		}
		e2e.NoError(t, c.Stop())
	})
	for role, weight := range sharingWeights {
		c.must("role", "weight", "set", role, fmt.Sprint(weight))
	}
	return c
}

// reserveFreeCPUs fills the cluster, so that no system gains from starting sooner than the others.
func (c *sharedCluster) reserveFreeCPUs() {
	for _, agent := range c.state().Slaves {
		c.must("role", "reserve", agent.Hostname, "held", fmt.Sprintf("cpus:%.3f", workersPerNode+1-agent.Used.CPUs))
	}
}

// checkSharesFollowWeights frees one CPU at a time, as finishing tasks do in a busy cluster.
func (c *sharedCluster) checkSharesFollowWeights() {
	for _, agent := range c.state().Slaves {
		running := func() int { return c.countWorkers(func(t sharedTask) string { return t.Agent })[agent.ID] }
		for before := running(); before < workersPerNode; before++ {
			c.must("role", "unreserve", agent.Hostname, "held", "cpus:1")
			c.await("another worker on "+agent.Hostname, func() bool { return running() > before })
			c.t.Logf("workers: %v", c.workersByRole())
		}
	}
	c.t.Logf("muster roles:\n%s", c.must("role", "list"))
	if got := c.workersByRole(); !maps.Equal(got, sharingWeights) {
		c.t.Errorf("workers by role: got %v, want %v", got, sharingWeights)
	}
}

// checkGuaranteeIsMet guarantees half of the workers' CPUs to a new role, and removes the guarantee afterwards.
func (c *sharedCluster) checkGuaranteeIsMet() {
	const cpus = 3
	const job = "id: urgent\nrun: {cmd: exec sleep 1000, cpus: 1, mem: 32, role: urgent, count: %d}"
	file := filepath.Join(c.t.TempDir(), "job.yaml")
	e2e.NoError(c.t, os.WriteFile(file, fmt.Appendf(nil, job, cpus), 0o644))
	c.must("job", "run", file)
	c.must("job", "start", "urgent")
	start := time.Now()
	c.must("role", "quota", "set", "urgent", "--guarantee", fmt.Sprint("cpus:", cpus))
	c.await("the guarantee to be met", func() bool { return c.workersByRole()["urgent"] == cpus })
	elapsed := time.Since(start).Round(100 * time.Millisecond)
	c.t.Logf("met after %v with a grace period of %v; workers: %v", elapsed, sharingGracePeriod, c.workersByRole())
	if limit := sharingGracePeriod + 10*time.Second; elapsed > limit {
		c.t.Errorf("the guarantee was met after %v, want at most %v", elapsed, limit)
	}
	c.must("role", "quota", "rm", "urgent")
	c.must("job", "stop", "urgent")
}

// sharedState is a subset of /state.
type sharedState struct {
	Slaves []struct {
		ID, Hostname string
		Used         struct{ CPUs float64 } `json:"used_resources"`
	}
	Frameworks []struct{ Tasks []sharedTask }
}

type sharedTask struct {
	Name, Role, State string
	Agent             string `json:"slave_id"`
	Resources         struct{ CPUs float64 }
}

func (c *sharedCluster) state() (state sharedState) {
	c.t.Helper()
	e2e.NoError(c.t, c.Client().Daemon.GetJSON(c.t.Context(), "/state", &state))
	return state
}

func (c *sharedCluster) tasks() (running []sharedTask) {
	for _, f := range c.state().Frameworks {
		running = append(running, f.Tasks...)
	}
	return slices.DeleteFunc(running, func(t sharedTask) bool { return t.State != "TASK_RUNNING" })
}

func (c *sharedCluster) countWorkers(key func(sharedTask) string) map[string]int {
	counts := map[string]int{}
	for _, task := range c.tasks() {
		if task.Resources.CPUs == 1 {
			counts[key(task)]++
		}
	}
	return counts
}

func (c *sharedCluster) workersByRole() map[string]int {
	return c.countWorkers(func(t sharedTask) string { return t.Role })
}

func (c *sharedCluster) leader() *fixture.Machine {
	c.t.Helper()
	leader, err := c.AwaitLeader(c.t.Context())
	e2e.NoError(c.t, err)
	return leader
}

func (c *sharedCluster) must(args ...string) string {
	c.t.Helper()
	out, err := c.Muster(c.t.Context(), args...)
	e2e.NoError(c.t, err)
	return out
}

// await polls slowly, to leave the CPUs to the cluster.
func (c *sharedCluster) await(what string, ok func() bool) {
	c.t.Helper()
	c.t.Logf("%s waiting for %s", time.Now().Format(time.TimeOnly), what)
	tick := time.Tick(250 * time.Millisecond)
	e2e.AwaitFor(c.t, yarnTimeout, what, func() bool {
		<-tick
		return ok()
	})
}
