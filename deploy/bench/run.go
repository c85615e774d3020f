package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/deploy/testbed"
	"muster/offers/mesos"
)

// acceptToRunning starts one task at a time on an idle node.
func acceptToRunning(ctx context.Context, m *machine) (o outcome, err error) {
	const launches, warm = 30, 3
	err = onOneNode(ctx, m, func(_ *testbed.Machine, f *framework) error {
		for i := range warm + launches {
			ids, begin, err := f.launch(ctx, sleeping(fmt.Sprintf("one%d", i), 1))
			if err != nil {
				return err
			}
			at, err := f.reach(ctx, mesos.TaskState_TASK_RUNNING, ids...)
			if err != nil {
				return err
			}
			if i >= warm {
				o.samples = append(o.samples, ms(at.Sub(begin)))
			}
			if err := f.kill(ctx, ids...); err != nil {
				return err
			}
		}
		o.notes = []string{"95th percentile " + quantity(quantile(o.samples, 0.95), "ms")}
		return nil
	})
	return o, err
}

// sleeping returns tasks that run until they are killed.
func sleeping(prefix string, n int) tasks {
	return tasks{prefix: prefix, n: n, argv: []string{"/bin/sleep", "100000"}}
}

// tasks1000 submits all tasks in one call and waits for the last to finish.
func tasks1000(ctx context.Context, m *machine) (o outcome, err error) {
	const count, runs = 1000, 3
	err = onOneNode(ctx, m, func(d *testbed.Machine, f *framework) error {
		var costs []float64
		for i := range runs {
			before, err := cpuTime(d.PID(), true)
			if err != nil {
				return err
			}
			ids, begin, err := f.launch(ctx, tasks{prefix: fmt.Sprintf("many%d", i), n: count, argv: []string{"/bin/true"}})
			if err != nil {
				return err
			}
			at, err := f.reach(ctx, mesos.TaskState_TASK_FINISHED, ids...)
			if err != nil {
				return err
			}
			after, err := cpuTime(d.PID(), true)
			if err != nil {
				return err
			}
			o.samples = append(o.samples, count/at.Sub(begin).Seconds())
			costs = append(costs, ms(after-before)/count)
		}
		o.notes = []string{"CPU time of daemon, shim and container " + quantity(median(costs), "ms per task")}
		return nil
	})
	return o, err
}

// memoryPerTask measures the private memory of each task's helper processes. These are the shim and, if it runs the
// same binary, the container's init process.
func memoryPerTask(ctx context.Context, m *machine) (o outcome, err error) {
	const count = 20
	err = onOneNode(ctx, m, func(d *testbed.Machine, f *framework) error {
		ids, _, err := f.launch(ctx, sleeping("stay", count))
		if err != nil {
			return err
		}
		if _, err := f.reach(ctx, mesos.TaskState_TASK_RUNNING, ids...); err != nil {
			return err
		}
		pids, err := running(ctx, d, count)
		if err != nil {
			return err
		}
		var shares []float64
		for _, pid := range pids {
			beside, err := helperPIDs(d, pid)
			if err != nil {
				return err
			}
			private, share, err := memory(beside)
			if err != nil {
				return err
			}
			o.samples, shares = append(o.samples, private), append(shares, share)
		}
		o.notes = []string{"including its share of the binary, which all tasks map: " + quantity(median(shares), "MB")}
		return nil
	})
	return o, err
}

// helperPIDs returns the PIDs of a task's helper processes. The argument first is the PID of the task's process or of
// its parent. The shim is found through the container's lock file.
func helperPIDs(d *testbed.Machine, first int) ([]int, error) {
	dir, _, err := testbed.AccountingCgroup(first)
	if err != nil {
		return nil, err
	}
	lock, err := os.ReadFile(filepath.Join(d.Dir, "containers", filepath.Base(dir), "lock"))
	if err != nil {
		return nil, err
	}
	shim, err := strconv.Atoi(strings.TrimSpace(string(lock)))
	if err != nil {
		return nil, fmt.Errorf("failed to find the shim of process %d: %w", first, err)
	}
	program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", shim))
	if err != nil {
		return nil, err
	}
	own, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", first))
	if err != nil || own != program {
		return []int{shim}, err
	}
	return []int{shim, first}, nil
}

// memory returns the total private memory and the total proportional set size of processes, in MB.
func memory(pids []int) (private, share float64, err error) {
	for _, pid := range pids {
		file := fmt.Sprintf("/proc/%d/smaps_rollup", pid)
		text, err := os.ReadFile(file) // only once, so that the values are consistent
		if err != nil {
			return 0, 0, err
		}
		var figures [3]float64
		for i, key := range []string{"Private_Clean", "Private_Dirty", "Pss"} {
			if figures[i], err = parseMB(file, string(text), key); err != nil {
				return 0, 0, err
			}
		}
		private, share = private+figures[0]+figures[1], share+figures[2]
	}
	return private, share, nil
}

// commandLine measures how long a read-only CLI command takes against an idle node.
func commandLine(ctx context.Context, m *machine) (o outcome, err error) {
	const runs, warm = 20, 2
	err = withCluster(ctx, m, 1, func(c *testbed.Cluster) error {
		var nothing []float64
		for i := range warm + runs {
			read, err := timed(ctx, m.muster, "node", "list", "--api", c.Machines[0].API())
			if err != nil {
				return err
			}
			start, err := timed(ctx, m.muster, "version")
			if err != nil {
				return err
			}
			if i >= warm {
				o.samples, nothing = append(o.samples, ms(read)), append(nothing, ms(start))
			}
		}
		o.notes = []string{"`muster version`, which makes no request: " + quantity(median(nothing), "ms")}
		return nil
	})
	return o, err
}

// timed runs a program to completion and returns how long it took.
func timed(ctx context.Context, program string, args ...string) (time.Duration, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = &stderr
	begin := time.Now()
	if err := cmd.Run(); err != nil {
		return 0, fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(stderr.String()))
	}
	return time.Since(begin), nil
}

// idleUse holds the resource usage of each daemon in an idle cluster.
type idleUse struct {
	rss, private []float64 // MB
	cpu          []float64 // percent of a core
	err          error
}

const (
	idleNodes  = 3
	idleSettle = 15 * time.Second // wait after startup before measuring
	idleWindow = 30 * time.Second
)

// measureIdle measures an idle cluster once and caches the result for all rows.
func (m *machine) measureIdle(ctx context.Context) (*idleUse, error) {
	if m.idle == nil {
		u := &idleUse{}
		u.err = withCluster(ctx, m, idleNodes, func(c *testbed.Cluster) error { return u.watch(ctx, c) })
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		m.idle = u
	}
	return m.idle, m.idle.err
}

func (u *idleUse) watch(ctx context.Context, c *testbed.Cluster) error {
	if err := testbed.Pause(ctx, idleSettle); err != nil {
		return err
	}
	before, begin := make([]time.Duration, len(c.Machines)), time.Now()
	var err error
	for i, d := range c.Machines {
		if before[i], err = cpuTime(d.PID(), false); err != nil {
			return err
		}
	}
	if err := testbed.Pause(ctx, idleWindow); err != nil {
		return err
	}
	for i, d := range c.Machines {
		after, err := cpuTime(d.PID(), false)
		if err != nil {
			return err
		}
		u.cpu = append(u.cpu, 100*(after-before[i]).Seconds()/time.Since(begin).Seconds())
		rss, err := statusMB(fmt.Sprintf("/proc/%d/status", d.PID()), "VmRSS")
		if err != nil {
			return err
		}
		private, err := statusMB(fmt.Sprintf("/proc/%d/status", d.PID()), "RssAnon")
		if err != nil {
			return err
		}
		u.rss, u.private = append(u.rss, rss), append(u.private, private)
	}
	return nil
}

func idleRSS(ctx context.Context, m *machine) (outcome, error) {
	u, err := m.measureIdle(ctx)
	if err != nil {
		return outcome{}, err
	}
	return outcome{samples: u.rss, notes: []string{fmt.Sprintf("the worst of three daemons; the median has %s", quantity(median(u.rss), "MB"))}}, nil
}

// idlePrivateMemory measures the memory of an idle daemon without the pages of its binary, which the kernel can share
// and evict.
func idlePrivateMemory(ctx context.Context, m *machine) (outcome, error) {
	u, err := m.measureIdle(ctx)
	if err != nil {
		return outcome{}, err
	}
	note := "RssAnon of the worst of three daemons; the largest RSS is " + quantity(slices.Max(u.rss), "MB")
	return outcome{samples: u.private, notes: []string{note}}, nil
}

func idleCPU(ctx context.Context, m *machine) (outcome, error) {
	u, err := m.measureIdle(ctx)
	if err != nil {
		return outcome{}, err
	}
	return outcome{samples: u.cpu, notes: []string{fmt.Sprintf("the worst of three daemons, over %v; the median uses %s", idleWindow, quantity(median(u.cpu), "%"))}}, nil
}

func ms(d time.Duration) float64 { return d.Seconds() * 1e3 }
