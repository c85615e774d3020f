package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"muster/deploy/e2e/kubernetes/fixture"
	"muster/deploy/testbed"
)

const (
	// batchLoop prints one byte for each finished unit of work.
	batchLoop = "while seq 100000 | gzip >/dev/null; do echo; done"

	// servicePod requests the CPU that the control plane and the node leave on a machine with one CPU.
	servicePod = `{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": {"containers": [{
		"name": "nginx", "image": %q, "workingDir": "/tmp", "command": ["sh", "-c", %q],
		"startupProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1, "failureThreshold": 60},
		"resources": {"requests": {"cpu": "400m", "memory": "128Mi"}}}]}}`
)

// colocationArgs confines the daemon's tasks to one CPU, and shortens the default estimator's warm-up. With a step of a
// few seconds, the control plane's startup would count as a peak that fills the machine.
var colocationArgs = []string{
	"--cpuset-cpus", "0", "--oversubscription-system-cpus", "0",
	"--oversubscription-step", "30s", "--oversubscription-warm", "1m",
}

// colocationRows returns the rows that compare sharing two machines between Kubernetes and batch work with a static
// split.
func colocationRows() []row {
	busy := serviceLoad{name: "shared", clients: 16, rounds: 15, window: 8 * time.Second, minWork: 1.5, maxP99: 1.2}
	// The longer windows also show whether QoS throttles the batch work over time.
	light := serviceLoad{name: "overprovisioned", clients: 4, rounds: 7, window: 25 * time.Second, minWork: 1.6, maxP99: 1.15}
	return append(busy.rows(), light.rows()...)
}

// serviceLoad is the load on nginx, and how it is measured.
type serviceLoad struct {
	name            string
	clients, rounds int
	window          time.Duration
	minWork, maxP99 float64 // the goals
}

// rows returns two rows, which come from one run.
func (l serviceLoad) rows() []row {
	var (
		c   *colocation
		err error
	)
	newRow := func(name string, goal float64, better string, pick func(*colocation) outcome) row {
		return row{
			name: "kubernetes/" + l.name + name, unit: "×", goal: goal, better: better, root: true,
			reference: reference{"static split", 1},
			measure: func(ctx context.Context, m *machine) (outcome, error) {
				if c == nil {
					c = &colocation{muster: m.muster, load: l}
					err = c.run(ctx, m)
				}
				if err != nil {
					return outcome{}, err
				}
				return pick(c), nil
			},
		}
	}
	return []row{
		newRow("-work", l.minWork, higher, (*colocation).work),
		newRow("-p99", l.maxP99, lower, (*colocation).latency),
	}
}

// colocation uses two CPUs as two machines. The first is fully allocated to Kubernetes and runs nginx in a pod. The
// second runs batch work. Windows with this static split alternate with windows in which a revocable task also runs
// batch work on the first machine.
type colocation struct {
	cluster            *fixture.Cluster
	muster, dir, podIP string
	load               serviceLoad

	dedicated   float64   // units of work per second on the second machine, without the load generator
	gains       []float64 // additional units per second in each shared window
	serviceCPUs []float64 // used by nginx at the end of each window
	neighbours
}

// work relates the gain to an undisturbed machine. The load generator runs on the second machine, so the plain ratio of
// the two windows would overstate the gain.
func (c *colocation) work() (o outcome) {
	for _, gain := range c.gains {
		o.samples = append(o.samples, 1+gain/c.dedicated)
	}
	o.notes = []string{
		fmt.Sprintf("a dedicated machine finishes %.1f units per second; sharing adds %.1f", c.dedicated, median(c.gains)),
		fmt.Sprintf("nginx uses %.2f CPUs and requests 0.4", median(c.serviceCPUs)),
	}
	return o
}

func (c *colocation) latency() outcome {
	note := fmt.Sprintf("p99 with a static split %s, with sharing %s",
		quantity(median(c.baseline), "ms"), quantity(median(c.colocated), "ms"))
	return outcome{samples: c.ratios, notes: append([]string{note}, c.reactions...)}
}

func (c *colocation) run(ctx context.Context, m *machine) (err error) {
	if err := cmp.Or(requireLoadTools(), m.requireKubernetes()); err != nil {
		return err
	}
	if c.dir, err = os.MkdirTemp("", "muster-bench-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(c.dir)) }()
	c.cluster, err = fixture.Start(ctx, fixture.Config{
		Bin: filepath.Dir(m.muster), Dir: c.dir, Machines: 1,
		DaemonArgs: colocationArgs,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.cluster.Stop()) }()
	if err := c.startService(ctx); err != nil {
		return fmt.Errorf("%w\n%s", err, c.cluster.Logs())
	}
	stop, err := c.startBatchMachine()
	if err != nil {
		return err
	}
	defer stop()
	c.dedicated, err = c.workRate(func() error { return testbed.Pause(ctx, c.load.window) })
	for round := 0; err == nil && round < c.load.rounds; round++ {
		err = c.measureRound(ctx, fmt.Sprint("batch", round))
	}
	return err
}

func (c *colocation) startService(ctx context.Context) error {
	if err := c.cluster.PushBusybox(ctx, "nginx"); err != nil {
		return err
	}
	if err := c.cluster.Create(ctx); err != nil {
		return err
	}
	if err := c.cluster.Apply(ctx, fmt.Sprintf(servicePod, fixture.Busybox, nginx("*"))); err != nil {
		return err
	}
	var err error
	c.podIP, err = c.cluster.Kubectl(ctx, "wait", "pod/web", "--for=condition=Ready", "--timeout=2m",
		"--output=jsonpath={.status.podIP}")
	return err
}

func (c *colocation) startBatchMachine() (stop func(), err error) {
	out, err := os.Create(filepath.Join(c.dir, "batch"))
	if err != nil {
		return nil, err
	}
	defer out.Close()
	cmd := exec.Command("taskset", "-c", "1", "sh", "-c", batchLoop)
	cmd.Stdout = out
	return func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // reports the kill
	}, cmd.Start()
}

// measureRound measures one window with the static split, and one with a revocable task of the given name.
func (c *colocation) measureRound(ctx context.Context, name string) error {
	staticRate, staticP99, err := c.measureWindow(ctx)
	if err != nil {
		return err
	}
	node, began := c.cluster.Client(), time.Now()
	run := node.Command(node.Daemon.Dir, c.muster, "run", "--revocable", "--name", name, "--shell", "--", batchLoop)
	if err := node.Do(run.Start); err != nil {
		return err
	}
	defer func() {
		_ = run.Process.Signal(os.Interrupt) // kills the task; fails if it was evicted
		_ = run.Wait()                       // reports that the task did not finish
	}()
	err = testbed.AwaitFor(ctx, 3*time.Minute, "a revocable task", func() bool { return len(c.taskOutputs(name)) > 0 })
	if err != nil {
		return err
	}
	rate, p99, err := c.measureWindow(ctx)
	if err != nil {
		return err
	}
	c.gains, c.ratios = append(c.gains, rate-staticRate), append(c.ratios, p99/staticP99)
	c.baseline, c.colocated = append(c.baseline, staticP99), append(c.colocated, p99)
	return c.recordCorrections(ctx, node.Daemon, began)
}

// measureWindow loads the service, and returns the rate of batch work and the service's p99 latency in ms.
func (c *colocation) measureWindow(ctx context.Context) (rate, p99 float64, err error) {
	wrk, err := wrkCommand(ctx, c.dir, c.podIP, c.load.clients, c.load.window)
	if err != nil {
		return 0, 0, err
	}
	rate, err = c.workRate(func() error {
		out, err := c.cluster.Client().Run(ctx, wrk)
		if err == nil {
			p99, err = slowest(out)
		}
		return err
	})
	return rate, p99, errors.Join(err, c.recordServiceUsage(ctx))
}

func (c *colocation) recordServiceUsage(ctx context.Context) error {
	var usage struct {
		Tasks []struct {
			ID   string `json:"task_id"`
			CPUs float64
		}
	}
	err := c.cluster.Client().Daemon.GetJSON(ctx, "/muster/v1/usage", &usage)
	for _, t := range usage.Tasks {
		if strings.HasPrefix(t.ID, "pod.default_web.") {
			c.serviceCPUs = append(c.serviceCPUs, t.CPUs)
		}
	}
	return err
}

// workRate returns the units of work per second that both machines finish while during runs.
func (c *colocation) workRate(during func() error) (float64, error) {
	before, beforeErr := c.finishedUnits()
	began := time.Now()
	duringErr := during()
	after, afterErr := c.finishedUnits()
	return float64(after-before) / time.Since(began).Seconds(), errors.Join(beforeErr, duringErr, afterErr)
}

func (c *colocation) finishedUnits() (units int64, err error) {
	for _, file := range append(c.taskOutputs("batch"), filepath.Join(c.dir, "batch")) {
		info, err := os.Stat(file)
		if err != nil {
			return 0, err
		}
		units += info.Size()
	}
	return units, nil
}

// taskOutputs returns the standard output files of the tasks whose IDs have the given prefix.
func (c *colocation) taskOutputs(prefix string) []string {
	executors := filepath.Join(c.cluster.Client().Daemon.Dir, "agent/slaves/*/frameworks/*/executors")
	files, _ := filepath.Glob(filepath.Join(executors, prefix+"*/runs/latest/stdout")) // the pattern is valid
	return files
}
