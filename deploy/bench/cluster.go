package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"muster/deploy/testbed"
	"muster/node/client"
)

// plenty is the resources that each node advertises. The amounts let all tasks of a benchmark run concurrently. They
// can exceed the machine's real capacity, because the tasks use almost nothing.
const plenty = "cpus:128;mem:131072;disk:65536"

// withCluster starts a cluster, calls do, and then stops the cluster and its tasks.
func withCluster(ctx context.Context, m *machine, nodes int, do func(c *testbed.Cluster) error) (err error) {
	return withClusterOf(ctx, m, testbed.Config{Nodes: nodes, Resources: plenty}, do)
}

// withClusterOf is like withCluster with a custom configuration.
func withClusterOf(ctx context.Context, m *machine, cfg testbed.Config, do func(c *testbed.Cluster) error) (err error) {
	if _, err := os.Stat(m.muster); err != nil {
		return cannot("muster is not built: run make build (%v)", err)
	}
	dir, err := os.MkdirTemp("", "muster-bench-")
	if err != nil {
		return err
	}
	defer func() {
		if errors.Is(err, testbed.ErrCleanup) {
			err = fmt.Errorf("%w\nthe cluster's directory was kept: %s", err, dir)
			return
		}
		err = errors.Join(err, os.RemoveAll(dir))
	}()
	cfg.Muster, cfg.Dir = m.muster, dir
	c, err := testbed.Start(ctx, cfg)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil && !errors.Is(err, errCannot) {
			err = errors.Join(err, c.Logs())
		}
		err = errors.Join(err, c.Stop())
	}()
	return do(c)
}

// withFramework runs do with a framework subscribed at a daemon of the cluster.
func withFramework(ctx context.Context, d *testbed.Machine, do func(f *framework) error) (err error) {
	c, err := d.Client(client.Config{})
	if err != nil {
		return err
	}
	f, err := subscribeBy(ctx, c)
	if err != nil {
		return fmt.Errorf("%s: %w", d.Name, err)
	}
	defer func() { err = errors.Join(err, f.close()) }()
	return do(f)
}

// onOneNode calls do with a single-node cluster and a subscribed framework.
func onOneNode(ctx context.Context, m *machine, do func(d *testbed.Machine, f *framework) error) error {
	return withCluster(ctx, m, 1, func(c *testbed.Cluster) error {
		return withFramework(ctx, c.Machines[0], func(f *framework) error { return do(c.Machines[0], f) })
	})
}

// usage is the response of /muster/v1/usage, which lists a node's running tasks.
type usage struct {
	Source string `json:"source"`
	Tasks  []struct {
		TaskID     string    `json:"task_id"`
		PID        int       `json:"pid"`
		At         time.Time `json:"at"`
		CPUSeconds float64   `json:"cpu_seconds"`
	} `json:"tasks"`
}

// processes returns the PIDs of a daemon's running tasks, by task.
func processes(ctx context.Context, d *testbed.Machine) (map[string]int, error) {
	var u usage
	if err := d.GetJSON(ctx, "/muster/v1/usage", &u); err != nil {
		return nil, err
	}
	out := map[string]int{}
	for _, t := range u.Tasks {
		out[t.TaskID] = t.PID
	}
	return out, nil
}

// running waits until a daemon runs n tasks, and returns their PIDs.
func running(ctx context.Context, d *testbed.Machine, n int) (pids map[string]int, err error) {
	err = testbed.Await(ctx, fmt.Sprintf("%d tasks to run and be measured", n), func() bool {
		pids, err = processes(ctx, d)
		return err == nil && len(pids) == n
	})
	return pids, err
}

// clock is the length of a clock tick, the unit of CPU time in /proc. It is the same on all supported architectures.
const clock = 10 * time.Millisecond

// cpuTime returns the CPU time of a process, optionally including all its descendants.
func cpuTime(pid int, children bool) (time.Duration, error) {
	f, err := stat(pid)
	if err != nil {
		return 0, err
	}
	fields := f[11:13] // utime and stime, see proc_pid_stat(5)
	if children {
		fields = f[11:15] // plus cutime and cstime of exited children
	}
	var total time.Duration
	for _, s := range fields {
		ticks, err := strconv.ParseInt(s, 10, 64)
		if err != nil {
			return 0, err
		}
		total += time.Duration(ticks) * clock
	}
	if !children {
		return total, nil
	}
	processes, err := filepath.Glob("/proc/[0-9]*")
	for _, path := range processes {
		child, _ := strconv.Atoi(filepath.Base(path)) // the name is numeric
		if p, err := parent(child); err != nil || p != pid {
			continue // not a child, or already exited
		}
		if used, err := cpuTime(child, true); err == nil {
			total += used
		}
	}
	return total, err
}

func parent(pid int) (int, error) {
	f, err := stat(pid)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(f[1])
}

// stat returns the fields of /proc/PID/stat, starting with the process state.
func stat(pid int) ([]string, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return nil, err
	}
	// Skip the command name, which may contain any character, including parentheses.
	f := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	if len(f) < 15 {
		return nil, fmt.Errorf("/proc/%d/stat: %q", pid, text)
	}
	return f, nil
}
