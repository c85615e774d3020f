package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"muster/deploy/bench/versus"
	"muster/deploy/testbed"
)

// deploy1000 measures `muster service run` until all instances are healthy. The health checks connect to this process,
// to exclude the cost of 1,000 real servers.
func deploy1000(ctx context.Context, m *machine) (o outcome, err error) {
	const count = 1000
	err = withGreeter(ctx, m, func(d *testbed.Machine, health net.Addr) error {
		before, err := cpuTime(d.PID(), true)
		if err != nil {
			return err
		}
		took, err := runService(ctx, d, "web", count, health)
		if err != nil {
			return err
		}
		after, err := cpuTime(d.PID(), true)
		if err != nil {
			return err
		}
		o.samples = []float64{count / took.Seconds()}
		o.note("CPU time of daemon, shims and containers: %s per instance", quantity(ms(after-before)/count, "ms"))
		return nil
	})
	if err != nil {
		return o, err
	}
	if nomad, missing := nomadBinary(); missing == nil && !m.musterOnly {
		o.reference, err = versus.NomadDeployRate(ctx, nomad)
	}
	return o, err
}

// withGreeter calls do with a single-node cluster and an address that answers TCP health checks.
func withGreeter(ctx context.Context, m *machine, do func(d *testbed.Machine, health net.Addr) error) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer l.Close()
	go greet(l)
	return withCluster(ctx, m, 1, func(c *testbed.Cluster) error { return do(c.Machines[0], l.Addr()) })
}

// greet accepts connections and closes them.
func greet(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		_ = c.Close() // a successful connection passes the check
	}
}

// runService writes a service definition, deploys it and returns how long that took.
func runService(ctx context.Context, d *testbed.Machine, id string, instances int, health net.Addr) (time.Duration, error) {
	_, port, err := net.SplitHostPort(health.String())
	if err != nil {
		return 0, err
	}
	file := filepath.Join(filepath.Dir(d.Dir), id+".yaml")
	text := fmt.Sprintf(`
id: /%s
cmd: exec sleep 100000
instances: %d
cpus: 0.1
mem: 32
healthChecks: [{protocol: MESOS_TCP, port: %s, delaySeconds: 0, intervalSeconds: 10}]
`, id, instances, port)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		return 0, err
	}
	return timed(ctx, d.Muster, "service", "run", file, "--api", d.API())
}

// replaceInstance kills an instance's process and waits until its replacement is healthy. Each run uses a different
// service, to avoid the backoff for repeated failures.
func replaceInstance(ctx context.Context, m *machine) (o outcome, err error) {
	const services = 7
	err = withGreeter(ctx, m, func(d *testbed.Machine, health net.Addr) error {
		for i := range services {
			id := fmt.Sprint("web", i)
			if _, err := runService(ctx, d, id, 3, health); err != nil {
				return err
			}
			took, err := replaced(ctx, d, id)
			if err != nil {
				return err
			}
			o.samples = append(o.samples, took.Seconds())
		}
		return nil
	})
	return o, err
}

// instances returns the task IDs of a service's healthy instances.
func instances(ctx context.Context, d *testbed.Machine, id string) (healthy []string, err error) {
	var answer struct {
		Tasks []struct {
			ID     string
			Health []struct{ Alive bool } `json:"healthCheckResults"`
		}
	}
	err = d.GetJSON(ctx, "/v2/apps/"+id+"/tasks", &answer)
	for _, t := range answer.Tasks {
		if len(t.Health) > 0 && t.Health[0].Alive {
			healthy = append(healthy, t.ID)
		}
	}
	return healthy, err
}

func replaced(ctx context.Context, d *testbed.Machine, id string) (time.Duration, error) {
	before, err := instances(ctx, d, id)
	if err != nil {
		return 0, err
	}
	pids, err := processes(ctx, d)
	if err != nil {
		return 0, err
	}
	begin := time.Now()
	if err := syscall.Kill(pids[before[0]], syscall.SIGKILL); err != nil {
		return 0, fmt.Errorf("kill %s: %w", before[0], err)
	}
	err = testbed.Await(ctx, "another instance", func() bool {
		now, err := instances(ctx, d, id)
		return err == nil && len(now) == len(before) && !slices.Contains(now, before[0])
	})
	return time.Since(begin), err
}
