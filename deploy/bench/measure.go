package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"muster/deploy/testbed"
	"muster/offers/mesos"
)

// cpuAccuracy compares muster's reported CPU time with the kernel's accounting, for tasks that computed for a while and
// are now idle.
func cpuAccuracy(ctx context.Context, m *machine) (o outcome, err error) {
	const count = 6
	err = onOneNode(ctx, m, func(d *testbed.Machine, f *framework) error {
		ids, _, err := f.launch(ctx, tasks{prefix: "spin", n: count, cpus: 1, argv: []string{"/bin/sh", "-c",
			"i=0; while [ $i -lt 500000 ]; do i=$((i+1)); done; exec sleep 100000"}})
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
		if err := testbed.Await(ctx, "the tasks to become idle", func() bool { return allSleep(pids) }); err != nil {
			return err
		}
		u, err := readAfter(ctx, d, time.Now(), count)
		if err != nil {
			return err
		}
		if u.Source != "ebpf" {
			return cannot("eBPF is not available, so there is nothing to compare with the kernel's accounting")
		}
		var total float64
		for _, t := range u.Tasks {
			kernel, err := testbed.CgroupCPUTime(t.PID)
			if err != nil {
				return err
			}
			total += kernel.Seconds()
			o.samples = append(o.samples, 100*math.Abs(t.CPUSeconds/kernel.Seconds()-1))
		}
		o.notes = []string{fmt.Sprintf("the worst of %d tasks, which used %s each; the median error is %s", count,
			quantity(total/count, "s"), quantity(median(o.samples), "%"))}
		return nil
	})
	return o, err
}

// allSleep reports whether every task is now running the sleep program.
func allSleep(pids map[string]int) bool {
	for _, pid := range pids {
		dir, _, err := testbed.AccountingCgroup(pid)
		if err != nil || !cgroupRuns(dir, "sleep") {
			return false
		}
	}
	return true
}

// cgroupRuns reports whether a program runs in a cgroup.
func cgroupRuns(dir, program string) bool {
	pids, err := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
	if err != nil {
		return false
	}
	for pid := range strings.FieldsSeq(string(pids)) {
		name, err := os.ReadFile(filepath.Join("/proc", pid, "comm"))
		if err == nil && strings.TrimSpace(string(name)) == program {
			return true
		}
	}
	return false
}

// readAfter waits until every task has a usage sample that was taken after the given time.
func readAfter(ctx context.Context, d *testbed.Machine, after time.Time, count int) (u usage, err error) {
	err = testbed.Await(ctx, "fresh readings", func() bool {
		u = usage{}
		if err := d.GetJSON(ctx, "/muster/v1/usage", &u); err != nil {
			return false
		}
		fresh := 0
		for _, t := range u.Tasks {
			if t.At.After(after) {
				fresh++
			}
		}
		return fresh == count
	})
	return u, err
}
