package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"muster/deploy/testbed"
)

// idleTasks1000 runs 1,000 idle tasks on one node and measures the daemon's CPU usage. The notes report the other
// costs: starting the tasks, restarting the daemon and stopping the tasks.
func idleTasks1000(ctx context.Context, m *machine) (o outcome, err error) {
	const count = 1000
	err = onFollower(ctx, m, func(c *testbed.Cluster, d *testbed.Machine, f *framework) error {
		before, err := rss(d)
		if err != nil {
			return err
		}
		ids, took, err := f.launchIdle(ctx, d, count)
		if err != nil {
			return err
		}
		o.note("all tasks are running after %s", quantity(took.Seconds(), "s"))
		if err := o.measureIdleTasks(ctx, m, d, count, before); err != nil {
			return err
		}
		if took, err = restart(ctx, d, count); err != nil {
			return err
		}
		o.note("after a SIGKILL, the daemon recovers all tasks in %s", quantity(took.Seconds(), "s"))
		if err := f.checkStillRunning(ctx, c, ids); err != nil {
			return err
		}
		if err := o.measureKill(ctx, d, f, ids); err != nil {
			return err
		}
		return f.checkStreamIntact()
	})
	return o, err
}

func (o *outcome) note(format string, args ...any) {
	o.notes = append(o.notes, fmt.Sprintf(format, args...))
}

// measureIdleTasks measures the cost of idle tasks. before is the daemon's memory in MB before they started.
func (o *outcome) measureIdleTasks(ctx context.Context, m *machine, d *testbed.Machine, count int, before float64) error {
	pids, err := running(ctx, d, count)
	if err != nil {
		return err
	}
	if o.samples, err = share(ctx, d); err != nil {
		return err
	}
	after, err := rss(d)
	if err != nil {
		return err
	}
	private, err := medianHelperMemory(d, pids)
	if err != nil {
		return err
	}
	o.note("private memory per task: %s in helper processes and %s in the daemon", quantity(private, "MB"), quantity((after-before)/float64(count), "MB"))
	for _, command := range []string{"list", "usage"} {
		took, err := timed(ctx, m.muster, "task", command, "--api", d.API())
		if err != nil {
			return err
		}
		o.note("`muster task %s` takes %s", command, quantity(ms(took), "ms"))
	}
	return nil
}

// measureKill kills the tasks and waits until they are cleaned up.
func (o *outcome) measureKill(ctx context.Context, d *testbed.Machine, f *framework, ids []string) error {
	traces, err := tracesOf(d)
	if err != nil {
		return err
	}
	begin := time.Now()
	if err := f.kill(ctx, ids...); err != nil {
		return err
	}
	o.note("all tasks are killed after %s", quantity(time.Since(begin).Seconds(), "s"))
	err = testbed.Await(ctx, "the containers to be removed",
		func() bool { return !slices.ContainsFunc(traces, exists) })
	o.note("all containers are cleaned up after %s", quantity(time.Since(begin).Seconds(), "s"))
	return err
}

func rss(d *testbed.Machine) (float64, error) {
	return statusMB(fmt.Sprintf("/proc/%d/status", d.PID()), "VmRSS")
}

// share samples a daemon's CPU usage in percent of a core.
func share(ctx context.Context, d *testbed.Machine) (samples []float64, err error) {
	const settle, window, windows = 10 * time.Second, 5 * time.Second, 4
	if err := testbed.Pause(ctx, settle); err != nil {
		return nil, err
	}
	for range windows {
		before, err := cpuTime(d.PID(), false)
		if err != nil {
			return nil, err
		}
		begin := time.Now()
		if err := testbed.Pause(ctx, window); err != nil {
			return nil, err
		}
		after, err := cpuTime(d.PID(), false)
		if err != nil {
			return nil, err
		}
		samples = append(samples, 100*(after-before).Seconds()/time.Since(begin).Seconds())
	}
	return samples, nil
}

// medianHelperMemory returns the median private memory of a task's helper processes, in MB.
func medianHelperMemory(d *testbed.Machine, pids map[string]int) (float64, error) {
	var all []float64
	for _, pid := range pids {
		beside, err := helperPIDs(d, pid)
		if err != nil {
			return 0, err
		}
		private, _, err := memory(beside)
		if err != nil {
			return 0, err
		}
		all = append(all, private)
	}
	return median(all), nil
}

// tracesOf returns the directories and cgroups of a node's containers.
func tracesOf(d *testbed.Machine) (paths []string, err error) {
	containers, err := filepath.Glob(filepath.Join(d.Dir, "containers", "[^.]*"))
	if err != nil {
		return nil, err
	}
	for _, c := range containers {
		for _, hierarchy := range []string{"", "*"} {
			cgroups, err := filepath.Glob(filepath.Join("/sys/fs/cgroup", hierarchy, "muster", filepath.Base(c)))
			if err != nil {
				return nil, err
			}
			paths = append(paths, cgroups...)
		}
	}
	return append(paths, containers...), nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
