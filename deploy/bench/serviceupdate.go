package main

import (
	"context"
	"fmt"
	"net"

	"muster/deploy/testbed"
)

// firstDeployment measures `muster service run` for a new service with three instances.
func firstDeployment(ctx context.Context, m *machine) (o outcome, err error) {
	const services = 7
	err = withGreeter(ctx, m, func(d *testbed.Machine, health net.Addr) error {
		for n := range services {
			took, err := runService(ctx, d, fmt.Sprint("web", n), 3, health)
			if err != nil {
				return err
			}
			o.samples = append(o.samples, took.Seconds())
		}

		took, err := timed(ctx, d.Muster, "run", "--detach", "--name", "unchecked", "--api", d.API(), "--", "sleep", "600")
		o.note("without a health check: %.1f s", took.Seconds())
		return err
	})
	return o, err
}

// stableUpdateCost measures how much longer `muster service restart` takes for three instances than it does with
// min_ready_time at one millisecond.
func stableUpdateCost(ctx context.Context, m *machine) (o outcome, err error) {
	err = withGreeter(ctx, m, func(d *testbed.Machine, health net.Addr) error {
		observed, err := timeRestarts(ctx, d, "observed", health)
		if err != nil {
			return err
		}

		if err := d.Stop(); err != nil {
			return err
		}
		d.Env = append(d.Env, "MUSTER_MIN_READY_TIME=1ms")
		if err := d.Start(); err != nil {
			return err
		}
		err = testbed.Await(ctx, "the daemon to restart", func() bool {
			_, err := instances(ctx, d, "observed")
			return err == nil
		})
		if err != nil {
			return err
		}

		immediate, err := timeRestarts(ctx, d, "immediate", health)
		if err != nil {
			return err
		}
		for n := range observed {
			o.samples = append(o.samples, observed[n]-immediate[n])
		}
		o.note("whole updates: %.1f s, and %.1f s without the wait", observed, immediate)
		return nil
	})
	return o, err
}

// timeRestarts creates a service, and returns the seconds that each of three restarts takes.
func timeRestarts(ctx context.Context, d *testbed.Machine, id string, health net.Addr) (seconds []float64, err error) {
	if _, err := runService(ctx, d, id, 3, health); err != nil {
		return nil, err
	}
	for range 3 {
		took, err := timed(ctx, d.Muster, "service", "restart", id, "--api", d.API())
		if err != nil {
			return nil, err
		}
		seconds = append(seconds, took.Seconds())
	}
	return seconds, nil
}
