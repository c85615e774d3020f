package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"muster/deploy/testbed"
	"muster/telemetry/profiling"
)

// profiler takes profiles of the voters and of the first process that hosts workers.
type profiler struct {
	sockets string                     // directory in which the processes serve their profiles
	out     string                     // directory for the profiles; "" disables profiling
	running map[int]*profiling.Profile // CPU profiles by process ID
}

// profiled returns the names of the processes to profile, by their IDs.
func (r *rig) profiled() map[int]string {
	names := map[int]string{r.hosts[0].cmd.Process.Pid: "host"}
	for _, d := range r.voters.Running() {
		names[d.PID()] = d.Name
	}
	return names
}

// startProfiles starts CPU profiles. It waits for processes that have only just started.
func (r *rig) startProfiles(ctx context.Context) error {
	p := &r.profiler
	if p.out == "" {
		return nil
	}
	p.running = map[int]*profiling.Profile{}
	for pid, name := range r.profiled() {
		var dialErr error
		err := testbed.AwaitFor(ctx, 20*time.Second, name+" to serve profiles", func() bool {
			p.running[pid], dialErr = profiling.Start(p.sockets, pid, "cpu")
			return dialErr == nil
		})
		if err != nil {
			return fmt.Errorf("%w (was -muster built with -tags profiling?): %w", err, dialErr)
		}
	}
	return nil
}

// saveProfiles writes the files PHASE-PROCESS.cpu and PHASE-PROCESS.heap. PROCESS is "leader" for the voter that is the
// leader at the end of the phase.
func (r *rig) saveProfiles(ctx context.Context) error {
	p := &r.profiler
	if p.out == "" {
		return nil
	}
	names := r.profiled()
	if leader, _, err := r.leader(context.WithoutCancel(ctx)); err == nil { // a failed phase may have no leader
		names[leader.PID()] = "leader"
	}
	errs := []error{os.MkdirAll(p.out, 0o755)}
	for pid, name := range names {
		file := filepath.Join(p.out, r.phase+"-"+name)
		errs = append(errs, p.running[pid].Save(file+".cpu"))
		heap, err := profiling.Start(p.sockets, pid, "heap")
		if err == nil {
			err = heap.Save(file + ".heap")
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// readAllocated returns the bytes that each running voter has allocated, by process ID. It is empty without -profiles.
func (r *rig) readAllocated() (map[int]uint64, error) {
	if r.profiler.out == "" {
		return nil, nil
	}
	allocated := map[int]uint64{}
	for _, d := range r.voters.Running() {
		n, err := profiling.Allocated(r.profiler.sockets, d.PID())
		if err != nil {
			return nil, fmt.Errorf("read the allocations of %s (was -muster built with -tags profiling?): %w", d.Name, err)
		}
		allocated[d.PID()] = n
	}
	return allocated, nil
}
