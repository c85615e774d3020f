package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"muster/deploy/testbed"
)

const checkedService = `{id: /checked, instances: 10, cpus: 0.1, mem: 32, cmd: exec sleep 10000,
  healthChecks: [{protocol: COMMAND, command: {value: "true"}, intervalSeconds: 5, timeoutSeconds: 4, delaySeconds: 0}]}`

// diskWear measures how much an idle node with ten command checks writes to the device of its directory.
func diskWear(ctx context.Context, m *machine) (o outcome, err error) {
	dir, err := os.MkdirTemp("", "muster-bench-")
	if err != nil {
		return o, err
	}
	defer func() { err = errors.Join(err, os.Remove(dir)) }()
	disk, err := testbed.MountLoopDisk(dir)
	if err != nil {
		return o, cannot("no loop device: %v", err)
	}
	defer func() { err = errors.Join(err, disk.Close()) }()
	c, err := testbed.Start(ctx, testbed.Config{Muster: m.muster, Dir: dir, Secured: true})
	if err != nil {
		return o, err
	}
	defer func() { err = errors.Join(err, c.Stop()) }()
	d, file := c.Machines[0], filepath.Join(dir, "service.yaml")
	if err := os.WriteFile(file, []byte(checkedService), 0o600); err != nil {
		return o, err
	}
	if _, err := d.Run(ctx, "service", "run", file, "--api", d.API()); err != nil {
		return o, err
	}
	const settle, window = 30 * time.Second, 5 * time.Minute
	var written [2]int64
	for i, pause := range []time.Duration{settle, window} {
		if err := testbed.Pause(ctx, pause); err != nil {
			return o, err
		}
		if written[i], err = disk.BytesWritten(); err != nil {
			return o, err
		}
	}
	var status struct{ App struct{ TasksHealthy int } }
	if err := d.GetJSON(ctx, "/v2/apps/checked", &status); err != nil || status.App.TasksHealthy != 10 {
		return o, errors.Join(fmt.Errorf("%d instances are healthy, want 10", status.App.TasksHealthy), err)
	}
	o.samples = []float64{float64(written[1]-written[0]) / 1e6 * float64(24*time.Hour/window)}
	return o, nil
}
