package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"muster/deploy/testbed"
)

// networkIdleUse holds the usage of two idle clusters that run concurrently, one with the cluster network and one
// without. Each slice has one value per node, starting with the node that founded the cluster and leads it.
type networkIdleUse struct {
	off, on, musterNet idleUse // on is the usage of the daemons only
	err                error
}

// measureNetworkIdle measures both clusters once and caches the result for both rows.
func (m *machine) measureNetworkIdle(ctx context.Context) (*networkIdleUse, error) {
	if m.networkIdle == nil {
		u := &networkIdleUse{}
		withIdleCluster := func(mode string, do func(machineSet, *testbed.Cluster) error) error {
			return withMachineSet(idleNodes, nil, func(b machineSet) error {
				return withClusterOf(ctx, m, b.config(idleNodes, mode), func(c *testbed.Cluster) error { return do(b, c) })
			})
		}
		u.err = withIdleCluster("off", func(_ machineSet, off *testbed.Cluster) error {
			return withIdleCluster("on", func(b machineSet, on *testbed.Cluster) error { return u.watch(ctx, b, on, off) })
		})
		m.networkIdle = u
	}
	return m.networkIdle, m.networkIdle.err
}

func (u *networkIdleUse) watch(ctx context.Context, b machineSet, on, off *testbed.Cluster) error {
	if _, err := awaitNodes(ctx, on); err != nil {
		return err
	}
	if err := testbed.Pause(ctx, idleSettle); err != nil {
		return err
	}
	type process struct {
		pid    int
		use    *idleUse
		before time.Duration
	}
	var all []process
	for i, h := range b.machines {
		all = append(all, process{pid: on.Machines[i].PID(), use: &u.on}, process{pid: off.Machines[i].PID(), use: &u.off})
		names, err := h.Processes()
		if err != nil {
			return err
		}
		for pid, name := range names {
			if name == "muster-net" {
				all = append(all, process{pid: pid, use: &u.musterNet})
			}
		}
		if len(all) != 3*(i+1) {
			return fmt.Errorf("expected one muster-net process on %s, found %v", h.Name, names)
		}
	}
	begin := time.Now()
	for i, p := range all {
		var err error
		if all[i].before, err = preciseCPUTime(p.pid); err != nil {
			return err
		}
	}
	if err := testbed.Pause(ctx, idleWindow); err != nil {
		return err
	}
	for _, p := range all {
		after, cpuErr := preciseCPUTime(p.pid)
		private, err := statusMB(fmt.Sprintf("/proc/%d/status", p.pid), "RssAnon")
		if err := errors.Join(cpuErr, err); err != nil {
			return err
		}
		p.use.cpu = append(p.use.cpu, 100*(after-p.before).Seconds()/time.Since(begin).Seconds())
		p.use.private = append(p.use.private, private)
	}
	return nil
}

// preciseCPUTime reads a process's CPU clock. The 10 ms ticks of cpuTime are too coarse for a goal of 1 ms per second.
func preciseCPUTime(pid int) (time.Duration, error) {
	const schedulerClock = 2 // the clock ID is built as in clock_getcpuclockid(3)
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|schedulerClock), &t); err != nil {
		return 0, fmt.Errorf("read the CPU time of process %d: %w", pid, err)
	}
	return time.Duration(t.Nano()), nil
}

// networkIdleCost returns the additional usage of each node with the cluster network.
func networkIdleCost(ctx context.Context, m *machine, unit string, of func(idleUse) []float64) (o outcome, err error) {
	u, err := m.measureNetworkIdle(ctx)
	if err != nil {
		return o, err
	}
	for i := range idleNodes {
		daemon, musterNet, baseline := of(u.on)[i], of(u.musterNet)[i], of(u.off)[i]
		o.samples = append(o.samples, daemon+musterNet-baseline)
		o.note("node%d: daemon %s and muster-net %s; daemon with cluster_network=off %s",
			i+1, quantity(daemon, unit), quantity(musterNet, unit), quantity(baseline, unit))
	}
	return o, nil
}

func networkIdleMemory(ctx context.Context, m *machine) (outcome, error) {
	return networkIdleCost(ctx, m, "MB", func(u idleUse) []float64 { return u.private })
}

func networkIdleCPU(ctx context.Context, m *machine) (outcome, error) {
	return networkIdleCost(ctx, m, "%", func(u idleUse) []float64 { return u.cpu })
}
