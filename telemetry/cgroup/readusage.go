package cgroup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"muster/telemetry"
)

// Group holds the cgroup directories of one container, with one directory for each cgroup hierarchy.
type Group struct {
	unified string // cgroup2 directory; has controllers only if v2 is true
	cpu     string // directory with the CPU throttling statistics (v1 cpu or cgroup2)
	cpuacct string // v1 only
	memory  string
	io      string // directory with the block I/O statistics (v1 blkio or cgroup2)
	pids    string
	v2      bool // the controllers are on cgroup v2
}

// Open locates the cgroup directories of c. It returns ErrCgroupGone if none of them exist.
func Open(c telemetry.Container) (*Group, error) {
	there := map[string]string{}
	for controller, dir := range c.Cgroups {
		if st, err := os.Stat(dir); err == nil && st.IsDir() {
			there[controller] = dir
		}
	}
	if len(there) == 0 {
		return nil, telemetry.ErrCgroupGone
	}
	g := &Group{unified: there[""]}
	if g.unified != "" && len(there) == 1 {
		g.v2 = true
		g.cpu, g.memory, g.io, g.pids = g.unified, g.unified, g.unified, g.unified
		return g, nil
	}
	g.cpu, g.cpuacct, g.memory = there["cpu"], there["cpuacct"], there["memory"]
	g.io, g.pids = there["blkio"], there["pids"]
	return g, nil
}

// Unified returns the container's cgroup2 directory, or "" if it has none.
func (g *Group) Unified() string { return g.unified }

// Read sets the fields of s that cgroup files provide, and leaves the other fields unchanged. The metrics of a missing
// controller stay 0. Read returns ErrCgroupGone if the container is gone. Any other error is transient, and the
// contents of s are then invalid.
func (g *Group) Read(s *telemetry.Sample) error {
	var f fileReader
	g.readCPUAndThrottling(&f, s)
	if g.v2 {
		g.readMemory2(&f, s)
		g.readIO2(&f, s)
	} else {
		g.readMemory1(&f, s)
		g.readIO1(&f, s)
	}
	if n, ok := f.number(g.pids, "pids.current"); ok {
		s.Processes = n
	} else {
		s.Processes = g.countProcesses(&f)
	}
	return g.checkComplete(&f)
}

// checkComplete returns an error if the values read through f may be incomplete, because a read failed or the cgroup
// was removed.
func (g *Group) checkComplete(f *fileReader) error {
	if f.err != nil {
		return fmt.Errorf("read cgroup files: %w", f.err)
	}
	return g.checkExists()
}

// readCPUAndThrottling fills in CPU time and throttling.
func (g *Group) readCPUAndThrottling(f *fileReader, s *telemetry.Sample) {
	stat := g.readCPU(f, s)
	if g.cpu != g.unified {
		stat = f.keyed(g.cpu, "cpu.stat")
	}
	g.readThrottling(stat, s)
}

func (g *Group) checkExists() error {
	for _, dir := range []string{g.unified, g.cpu, g.cpuacct, g.memory, g.pids, g.io} {
		if dir == "" {
			continue
		}
		if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
			return telemetry.ErrCgroupGone
		}
		return nil
	}
	return telemetry.ErrCgroupGone
}

func (g *Group) countProcesses(f *fileReader) uint64 {
	for _, dir := range []string{g.unified, g.memory, g.cpu} {
		if pids := f.readIDsRecursive(dir, "cgroup.procs"); len(pids) > 0 {
			return uint64(len(pids))
		}
	}
	return 0
}
