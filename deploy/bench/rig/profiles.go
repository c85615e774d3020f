package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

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
	names := map[int]string{}
	if len(r.hosts) > 0 {
		names[r.hosts[0].cmd.Process.Pid] = "host"
	}
	for _, d := range r.voters.Running() {
		names[d.PID()] = d.Name
	}
	return names
}

// profileFile returns the path of a process's profiles in the running phase, without an extension.
func (r *rig) profileFile(process string) string {
	return filepath.Join(r.profiler.out, r.phase+"-"+process)
}

// saveHeap writes a heap profile, which counts the allocations since the start of the process.
func (p *profiler) saveHeap(pid int, file string) error {
	heap, err := profiling.Start(p.sockets, pid, "heap")
	if err != nil {
		return fmt.Errorf("profile the heap (was -muster built with -tags profiling?): %w", err)
	}
	return heap.Save(file)
}

// basePath is where a heap profile from the start of the phase waits until the leader at its end is known.
func (p *profiler) basePath(pid int) string {
	return filepath.Join(p.out, fmt.Sprintf("%d.base", pid))
}

// saveBaseProfiles writes the heap profiles of the start of a phase.
func (r *rig) saveBaseProfiles() error {
	p := &r.profiler
	if p.out == "" {
		return nil
	}
	errs := []error{os.MkdirAll(p.out, 0o755)}
	pids := r.allPIDs()
	names := r.profiled()
	for _, pid := range pids { // the host comes first, because it takes the longest
		if names[pid] != "" {
			errs = append(errs, p.saveHeap(pid, p.basePath(pid)))
		}
	}
	return errors.Join(errs...)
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

// saveProfiles writes the files PHASE-PROCESS.cpu, .heap and .base. PROCESS is "leader" for the voter that is the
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
	if err := os.MkdirAll(p.out, 0o755); err != nil {
		return err
	}
	var g errgroup.Group // a slow host must not lengthen the leader's profiles
	for pid, name := range names {
		g.Go(func() error {
			file := r.profileFile(name)
			err := os.Rename(p.basePath(pid), file+".base")
			if errors.Is(err, fs.ErrNotExist) { // the process is new
				err = nil
			}
			err = errors.Join(err, p.running[pid].Save(file+".cpu"))
			if name == "host" && ctx.Err() != nil { // an overloaded host would delay the measurements by minutes
				return err
			}
			return errors.Join(err, p.saveHeap(pid, file+".heap"))
		})
	}
	return g.Wait()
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
