package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"time"

	"muster/deploy/testbed"
	"muster/offers/mesos"
)

const (
	// Use few rounds, because the node suspends oversubscription for longer each time that it detects interference.
	p99Rounds = 3
	// p99Window is the length of one measurement, about 10,000 requests. It is short so that the runs with and without
	// batch tasks see the same background load.
	p99Window = 2 * time.Second
	p99Tries  = 40 // attempts to find a window without background load
	quiet     = .1 // maximum share of the server's CPU that background load may use in a baseline window
)

// quickOversubscription holds the daemon arguments for revocable offers within seconds. QoS has its default settings.
var quickOversubscription = []string{
	"--oversubscription", "on", "--oversubscription-estimator", "share",
	"--oversubscription-step", "1s", "--oversubscription-horizon", "10s", "--oversubscription-warm", "2s",
	"--oversubscribed-resources-interval", "1s", "--oversubscription-system-cpus", "0",
}

// p99Ratio measures how much revocable batch tasks slow down a server that has reserved most of the machine. The result
// is the server's p99 latency with the batch tasks divided by its p99 latency without them.
//
// The server is nginx, which runs on the first CPU and compresses a page for each request. wrk runs on the second CPU
// with top priority, so that its own scheduling delay is not measured. The batch tasks are two busy loops per CPU.
func p99Ratio(ctx context.Context, m *machine) (o outcome, err error) {
	if err := requireLoadTools(); err != nil {
		return o, err
	}
	cpus := runtime.NumCPU()
	has := func(n int) string { return fmt.Sprintf("cpus:%d;mem:2048;disk:1024", n) }
	managed := testbed.Config{Resources: has(cpus), Args: quickOversubscription}
	revocable, err := m.measureColocated(ctx, managed, true)
	if err != nil {
		return o, err
	}
	// For comparison, run the same batch load as non-revocable tasks on a node that advertises twice its real CPUs.
	blind, err := m.measureColocated(ctx, testbed.Config{Resources: has(2 * cpus)}, false)
	if err != nil {
		return o, err
	}
	o.samples = revocable.ratios
	o.notes = append([]string{
		fmt.Sprintf(
			"p99 without batch tasks %s, with revocable ones %s; with the same tasks as non-revocable %s against a baseline of %s: %s×",
			quantity(median(revocable.baseline), "ms"), quantity(median(revocable.colocated), "ms"), quantity(median(blind.colocated), "ms"), quantity(median(blind.baseline), "ms"), number(median(blind.ratios))),
		fmt.Sprintf(
			"CPU utilization by tasks: %s without batch tasks, %s with revocable ones, %s with non-revocable ones",
			quantity(100*median(revocable.useBaseline), "%"), quantity(100*median(revocable.use), "%"), quantity(100*median(blind.use), "%")),
	}, revocable.reactions...)
	return o, nil
}

func requireLoadTools() error {
	for _, tool := range []string{"nginx", "wrk", "taskset", "chrt"} {
		if _, err := exec.LookPath(tool); err != nil {
			return cannot("%s is missing: run deploy/deps.sh bench", tool)
		}
	}
	if runtime.NumCPU() < 2 {
		return cannot("needs two CPUs: one for the server and one for the load generator")
	}
	return nil
}

// neighbours holds a server's measurements with and without batch tasks.
type neighbours struct {
	baseline, colocated, ratios []float64 // p99 in ms without and with batch tasks, and the ratio of each pair
	useBaseline, use            []float64 // share of all CPUs used by tasks, without and with batch tasks
	reactions                   []string
}

func (m *machine) measureColocated(ctx context.Context, cfg testbed.Config, revocable bool) (n neighbours, err error) {
	err = withClusterOf(ctx, m, cfg, func(c *testbed.Cluster) error {
		d := c.Machines[0]
		return withFramework(ctx, d, func(owner *framework) error { return n.measure(ctx, d, owner, revocable) })
	})
	return n, err
}

func (n *neighbours) measure(ctx context.Context, d *testbed.Machine, owner *framework, revocable bool) (err error) {
	cpus := float64(runtime.NumCPU())
	server, _, err := owner.launch(ctx, tasks{prefix: "server", n: 1, cpus: .8 * cpus, argv: []string{"/bin/sh", "-c", nginx(d.IP)}})
	if err != nil {
		return err
	}
	if _, err := owner.reach(ctx, mesos.TaskState_TASK_RUNNING, server...); err != nil {
		return err
	}
	restore, err := testbed.PrioritizeCPU("muster")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, restore()) }()
	batch, err := subscribe(ctx, d.API(), mesos.FrameworkInfo_Capability_REVOCABLE_RESOURCES)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, batch.close()) }()
	loops := strings.Repeat("while :; do :; done & ", 2*runtime.NumCPU()) + "wait"
	for i := range p99Rounds {
		alone, err := quietLoad(ctx, d)
		if err != nil {
			return err
		}
		n.baseline, n.useBaseline = append(n.baseline, alone.p99), append(n.useBaseline, alone.use)
		ids, _, err := batch.launch(ctx, tasks{prefix: fmt.Sprintf("batch%d", i), n: 1, cpus: .3 * cpus, revocable: revocable, argv: []string{"/bin/sh", "-c", loops}})
		if err != nil {
			return err
		}
		began, err := batch.reach(ctx, mesos.TaskState_TASK_RUNNING, ids...)
		if err != nil {
			return err
		}
		beside, err := load(ctx, d, 2)
		if err != nil {
			return err
		}
		n.colocated, n.use, n.ratios = append(n.colocated, beside.p99), append(n.use, beside.use), append(n.ratios, beside.p99/alone.p99)
		if err := n.recordCorrections(ctx, d, began); err != nil {
			return err
		}
		if err := batch.kill(ctx, ids...); err != nil {
			return err
		}
	}
	return nil
}

// recordCorrections records the QoS corrections applied to revocable tasks since began, with their times.
func (n *neighbours) recordCorrections(ctx context.Context, d *testbed.Machine, began time.Time) error {
	var v struct {
		Corrections []struct {
			Time   time.Time
			Action string
			Reason string
		}
	}
	if err := d.GetJSON(ctx, "/muster/v1/oversubscription", &v); err != nil {
		return err
	}
	for _, c := range v.Corrections {
		if c.Time.After(began) {
			n.reactions = append(n.reactions, fmt.Sprintf("%s after %s: %s", c.Action, c.Time.Sub(began).Round(10*time.Millisecond), c.Reason))
		}
	}
	return nil
}

// nginx returns the command that starts the server in its sandbox.
func nginx(ip string) string {
	conf := `daemon off; master_process off; user root; pid nginx.pid; error_log stderr; events {}
http { access_log off; gzip on; gzip_min_length 1; gzip_types text/plain; default_type text/plain;
client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; scgi_temp_path t; uwsgi_temp_path t;
server { listen ` + ip + `:8080; root .; } }`
	return `printf %s '` + conf + `' > nginx.conf; i=0; while [ $i -lt 150 ]; do echo "$i: a line of forty letters, compressed each"; i=$((i+1)); done > page;
exec taskset -c 0 nginx -p . -c nginx.conf`
}

var percentile99 = regexp.MustCompile(`(?m)^\s*99%\s+([\d.]+)(us|ms|s)$`)

// quietLoad measures the server without batch tasks, retrying until background load is low enough.
func quietLoad(ctx context.Context, d *testbed.Machine) (w window, err error) {
	for range p99Tries {
		if w, err = load(ctx, d, 1); err != nil || w.backgroundLoad <= quiet {
			return w, err
		}
	}
	return w, cannot("none of %d windows of %s was free of background load: other processes used %s of the server's CPU", p99Tries, p99Window, quantity(100*w.backgroundLoad, "%"))
}

// window holds the measurements of one wrk run.
type window struct {
	p99            float64 // ms
	use            float64 // share of all CPUs used by tasks
	backgroundLoad float64 // share of the first CPU used by unrelated processes; valid only without batch tasks
}

// wrkCommand returns a command that loads the server at ip with a mean think time of 2.5 ms per client. It writes
// a script to dir.
func wrkCommand(ctx context.Context, dir, ip string, clients int, duration time.Duration) (*exec.Cmd, error) {
	think := filepath.Join(dir, "think.lua")
	if err := os.WriteFile(think, []byte("function delay() return math.random(0, 5) end\n"), 0o644); err != nil {
		return nil, err
	}
	return exec.CommandContext(ctx, "taskset", "-c", "1", "chrt", "-f", "1",
		"wrk", "-t1", "-c", strconv.Itoa(clients), "-d", strconv.Itoa(int(duration.Seconds())), "--latency",
		"-H", "Accept-Encoding: gzip", "-s", think, "http://"+ip+":8080/page"), nil
}

// load runs wrk against the server. count is the number of running tasks.
func load(ctx context.Context, d *testbed.Machine, count int) (w window, err error) {
	dir, err := os.MkdirTemp("", "muster-bench-")
	if err != nil {
		return w, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	wrk, err := wrkCommand(ctx, dir, d.IP, 16, p99Window)
	if err != nil {
		return w, err
	}
	pids, err := running(ctx, d, count)
	if err != nil {
		return w, err
	}
	tasks, err1 := allAccounted(pids)
	all, err2 := busy()
	begin := time.Now()
	if err := errors.Join(err1, err2); err != nil {
		return w, err
	}
	out, err := wrk.CombinedOutput()
	if err != nil {
		return w, fmt.Errorf("wrk: %w:\n%s", err, out)
	}
	tasksAfter, err1 := allAccounted(pids)
	allAfter, err2 := busy()
	if err := errors.Join(err1, err2); err != nil {
		return w, err
	}
	took, used := time.Since(begin).Seconds(), (tasksAfter - tasks).Seconds()
	w.use = used / took / float64(runtime.NumCPU())
	w.backgroundLoad = max(0, (allAfter-all).Seconds()-used) / took
	w.p99, err = slowest(string(out))
	return w, err
}

// busy returns the first CPU's busy time; see proc_stat(5).
func busy() (sum time.Duration, err error) {
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, err
	}
	_, line, _ := strings.Cut(string(text), "\ncpu0 ")
	f := strings.Fields(line)
	if len(f) < 7 {
		return 0, fmt.Errorf("/proc/stat has no entry for cpu0")
	}
	for _, i := range []int{0, 1, 2, 5, 6} { // user, nice, system, irq, softirq; excludes idle and iowait
		ticks, err := strconv.ParseInt(f[i], 10, 64)
		if err != nil {
			return 0, fmt.Errorf("/proc/stat: %w", err)
		}
		sum += time.Duration(ticks) * clock
	}
	return sum, nil
}

// slowest parses the 99th percentile, in ms, from wrk's output.
func slowest(text string) (float64, error) {
	found := percentile99.FindStringSubmatch(text)
	if found == nil || strings.Contains(text, "Non-2xx") || strings.Contains(text, "Socket errors") {
		return 0, fmt.Errorf("some of wrk's requests failed:\n%s", text)
	}
	v, err := strconv.ParseFloat(found[1], 64)
	return v * map[string]float64{"us": 1e-3, "ms": 1, "s": 1e3}[found[2]], err
}

// allAccounted sums the CPU time of tasks.
func allAccounted(pids map[string]int) (sum time.Duration, err error) {
	for _, pid := range pids {
		used, err := testbed.CgroupCPUTime(pid)
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}
