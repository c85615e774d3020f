//go:build classes

package classes

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/e2e/recipe"
	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
	"muster/isolate/isolatetest"
)

const (
	nodeAddress   = "192.0.2.1"
	clientAddress = "192.0.2.2"

	ordinaryJob     = "compress-ordinary"
	serviceClassJob = "compress-service"
	comparisonEvery = 4 // rounds between measurements next to serviceClassJob

	settleTime = 300 * time.Millisecond // after a job has started or stopped
)

// BenchmarkServices measures the latency of services that have CPU requests. Each -count is one round.
func BenchmarkServices(b *testing.B) { benchmarkLatency(b, deployServices) }

// BenchmarkCompose is like BenchmarkServices for a Compose project without resources.
func BenchmarkCompose(b *testing.B) { benchmarkLatency(b, deployProject) }

func benchmarkLatency(b *testing.B, deploy func(node)) {
	_, err := exec.LookPath("xz")
	isolatetest.SkipUnless(b, err == nil, "xz: run deploy/deps.sh bench")
	builder := recipe.NewBuilder(b)
	nodeHost, clientHost := createHosts(b)
	n := startNode(b, nodeHost)
	for _, s := range servers {
		dir, err := builder.Build(s.name)
		e2e.NoError(b, err)
		n.muster("image", "push", dir, "--name", s.image())
	}
	deploy(n)
	n.defineJobs()
	connections := n.connectToServers(clientHost)

	round := 0
	b.Run("round", func(b *testing.B) {
		r := latencyRound{node{n.Machine, b, n.ctx}, connections, round}
		for unit, value := range r.run() {
			b.ReportMetric(value, unit)
		}
		round++
	})
}

// createHosts returns two connected network namespaces.
func createHosts(t testing.TB) (nodeHost, clientHost *hosts.Host) {
	dir := t.TempDir()
	create := func(name string) *hosts.Host {
		host, err := hosts.New(dir, name)
		e2e.NoError(t, err)
		t.Cleanup(func() { e2e.NoError(t, host.Release()) })
		return host
	}
	nodeHost, clientHost = create("node"), create("client")
	e2e.NoError(t, nodeHost.Do(func() error { return hosts.Bridge("eth0", nodeAddress+"/24") }))
	e2e.NoError(t, clientHost.ConnectToBridge("eth0", clientAddress+"/24", "", nodeHost, "eth0"))
	return nodeHost, clientHost
}

// defineJobs defines jobs that run xz once for each CPU.
func (n node) defineJobs() {
	run := e2e.Object{"cmd": "exec xz -T1 </dev/urandom >/dev/null", "cpus": 0.5, "mem": 192, "count": runtime.NumCPU()}
	n.muster("job", "run", n.writeDefinition(e2e.Object{"id": ordinaryJob, "run": run}))
	run["cpuClass"] = "service"
	n.muster("job", "run", n.writeDefinition(e2e.Object{"id": serviceClassJob, "run": run}))
}

// connectToServers waits for each server to start, and returns connections in the order of servers.
func (n node) connectToServers(from *hosts.Host) (connections []*connection) {
	for _, s := range servers {
		var c *connection
		var err error
		timeout := testbed.Await(n.ctx, s.name+" to accept a connection", func() bool {
			c, err = s.connect(from)
			return err == nil
		})
		e2e.NoError(n.t, errors.Join(timeout, err))
		n.t.Cleanup(func() { e2e.NoError(n.t, c.Close()) })
		connections = append(connections, c)
	}
	return connections
}

// A latencyRound measures each server without jobs, and then next to them.
type latencyRound struct {
	node
	connections []*connection
	number      int
}

// run returns the round's metrics by unit.
func (r latencyRound) run() map[string]float64 {
	e2e.NoError(r.t, testbed.Pause(r.ctx, settleTime))
	alone := r.measureServers()
	shared := r.measureNextTo(ordinaryJob)
	metrics := map[string]float64{"busy-%": shared.busy, "jobs-%": shared.jobs}
	for name, p99 := range shared.p99 {
		metrics[name+"-alone-ms"] = alone[name]
		metrics[name+"-shared-ms"] = p99
		metrics[name+"-ratio"] = p99 / alone[name]
	}
	if r.number%comparisonEvery == 0 {
		for name, p99 := range r.measureNextTo(serviceClassJob).p99 {
			metrics[name+"-service-class-ratio"] = p99 / alone[name]
		}
	}
	return metrics
}

// measureServers returns each server's p99 in ms. They are measured in turn, so that they do not delay each other. The
// order rotates, so that each one sees young and older jobs.
func (r latencyRound) measureServers() map[string]float64 {
	ms := map[string]float64{}
	for turn := range servers {
		i := (r.number + turn) % len(servers)
		p99, err := servers[i].measureP99(r.connections[i])
		e2e.NoError(r.t, err)
		ms[servers[i].name] = p99.Seconds() * 1000
	}
	return ms
}

// colocation holds the measurements next to a job.
type colocation struct {
	p99        map[string]float64 // ms, by server
	busy, jobs float64            // percentage of the machine's CPU time that was used at all, and by the job
}

func (r latencyRound) measureNextTo(job string) (c colocation) {
	r.muster("job", "start", job)
	pids := r.awaitTasks(job, runtime.NumCPU())
	e2e.NoError(r.t, testbed.Pause(r.ctx, settleTime))

	busyBefore, idleBefore := r.readMachineTicks()
	before := r.sampleCPU(pids)
	c.p99 = r.measureServers()
	after := r.sampleCPU(pids)
	busyAfter, idleAfter := r.readMachineTicks()

	busy, idle := busyAfter-busyBefore, idleAfter-idleBefore
	c.busy = 100 * busy / (busy + idle)
	for i := range pids {
		c.jobs += 100 * after.cpusSince(before, i) / float64(runtime.NumCPU())
	}

	r.muster("job", "stop", job, "--yes")
	r.awaitTasks(job, 0)
	return c
}

// readMachineTicks returns the busy and idle time of all CPUs; see proc_stat(5).
func (n node) readMachineTicks() (busy, idle float64) {
	text, err := os.ReadFile("/proc/stat")
	e2e.NoError(n.t, err)
	var user, nice, system, iowait, irq, softirq float64
	_, err = fmt.Sscanf(string(text), "cpu %f %f %f %f %f %f %f", &user, &nice, &system, &idle, &iowait, &irq, &softirq)
	e2e.NoError(n.t, err)
	return user + nice + system + irq + softirq, idle + iowait
}
