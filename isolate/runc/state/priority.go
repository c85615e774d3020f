package state

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
)

// SetExitWeight replaces the idle priority of a cgroup with the weight of a quarter of a CPU. Before Linux 5.15 it does
// nothing, because SetIdle could not undo it.
func SetExitWeight(cgroup string) error {
	roots, err := Hierarchies()
	if err != nil {
		return err
	}
	file, weight := "cpu.weight", "25"
	if _, v1 := roots["cpu"]; v1 {
		file, weight = "cpu.shares", "256"
	}
	dir := filepath.Join(cpuRoot(roots), cgroup)
	if _, err := os.Stat(filepath.Join(dir, "cpu.idle")); err != nil {
		return ignoreGone(err)
	}
	if err := SetIdle(cgroup, false); err != nil {
		return err
	}
	return ignoreGone(writeCgroup(dir, file, weight))
}

// lowestDiskPriority lists the settings of both cgroup versions. Each file exists only if the kernel has its policy.
// Linux: Documentation/admin-guide/cgroup-v2.rst, IO; Documentation/block/bfq-iosched.rst.
var lowestDiskPriority = [][2]string{
	{"io.prio.class", "idle"}, {"blkio.prio.class", "idle"}, // for mq-deadline; a process cannot override it
	{"io.bfq.weight", "1"}, {"blkio.bfq.weight", "1"}, // BFQ compares I/O classes only within a cgroup
	{"io.weight", "1"}, // for disks with io.cost.qos
}

// LowerDiskPriority gives a cgroup the lowest disk priority that the kernel offers.
func LowerDiskPriority(cgroup string) error {
	roots, err := Hierarchies()
	root := cmp.Or(roots["blkio"], roots[""])
	if err != nil || root == "" {
		return err
	}
	dir := filepath.Join(root, cgroup)
	var errs []error
	for _, setting := range lowestDiskPriority {
		_, err := os.Stat(filepath.Join(dir, setting[0]))
		if err == nil {
			err = writeCgroup(dir, setting[0], setting[1])
		}
		errs = append(errs, ignoreGone(err))
	}
	return errors.Join(errs...)
}
