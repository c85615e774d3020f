package state

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// BatchCgroup returns the parent cgroup of batch containers. Like RevocableCgroup it is a sibling of parent, so that they
// also yield to the processes that carry a service's traffic, such as the ingress.
func BatchCgroup(parent string) string { return parent + "-batch" }

// EnsureBatchCgroup is like EnsureParentCgroup for BatchCgroup(parent).
func EnsureBatchCgroup(parent string, cpus int) (done func(), err error) {
	cgroup := BatchCgroup(parent)
	roots, done, err := holdParentCgroup(cgroup)
	if err != nil {
		return done, err
	}
	if _, err := os.Stat(filepath.Join(cpuRoot(roots), cgroup)); !errors.Is(err, fs.ErrNotExist) {
		return done, err
	}
	err = errors.Join(setParentWeight(roots, cgroup, cpus), setParentPidsLimit(roots, cgroup, batchPidsShare))
	return done, errors.Join(err, setParentPidsLimit(roots, parent, parentPidsShare-batchPidsShare))
}

// HasOwnLimits reports whether a cgroup has a memory limit, CPU quota or CPU set that its siblings would bypass.
func HasOwnLimits(cgroup string) bool {
	if HasMemoryLimit(cgroup) {
		return true
	}
	read := func(path ...string) string {
		text, _ := os.ReadFile(filepath.Join(cgroupRoot, filepath.Join(path...))) // without the file, there is no limit
		return strings.TrimSpace(string(text))
	}
	if IsCgroupV2() {
		quota := read(cgroup, "cpu.max")
		return (quota != "" && !strings.HasPrefix(quota, "max")) || read(cgroup, "cpuset.cpus") != ""
	}
	quota, cpus := read("cpu", cgroup, "cpu.cfs_quota_us"), read("cpuset", cgroup, "cpuset.cpus")
	return (quota != "" && quota != "-1") || (cpus != "" && cpus != read("cpuset", filepath.Dir(cgroup), "cpuset.cpus"))
}

// Weight returns the container's cpu.weight, given the usual conversion of its shares. That conversion is not linear, so
// batch containers, which share in proportion to their requests, do not use it.
func (l Limits) Weight(converted uint64) uint64 {
	if !l.Batch {
		return converted
	}
	return weightV2.of(float64(l.CPUShares) / weightV1.perCPU)
}

// weightFile describes the CPU weight in one version of cgroups.
type weightFile struct {
	name             string
	perCPU, min, max float64
}

// Linux: kernel/sched/sched.h, MIN_SHARES and MAX_SHARES; include/linux/cgroup.h, CGROUP_WEIGHT_MAX.
var (
	weightV1 = weightFile{name: "cpu.shares", perCPU: 1024, min: 2, max: 1 << 18}
	weightV2 = weightFile{name: "cpu.weight", perCPU: 100, min: 1, max: 10_000}
)

func weightFileOf(roots map[string]string) weightFile {
	if _, v1 := roots["cpu"]; v1 {
		return weightV1
	}
	return weightV2
}

func (w weightFile) of(cpus float64) uint64 {
	return uint64(min(max(math.Round(cpus*w.perCPU), w.min), w.max))
}

func (w weightFile) write(dir string, cpus float64) error {
	return ignoreGone(writeCgroup(dir, w.name, strconv.FormatUint(w.of(cpus), 10)))
}

// BatchWeights holds the CPU weights of BatchCgroup(Parent) and its containers. See isolate.BatchWeights.
type BatchWeights struct {
	Parent string
	CPUs   int // the usual weight of Parent
	Class  float64
	Tasks  map[string]float64
}

// A shim with the argument WatchdogVerb reads BatchWeights as JSON from its standard input. When that input ends, or
// pauses for WatchdogTimeout, it applies the last ones and exits.
const (
	WatchdogVerb    = "watch-batch"
	WatchdogTimeout = 4 * time.Second
)

// Apply writes the weights. It ignores containers that do not exist.
func (b BatchWeights) Apply() error {
	roots, err := Hierarchies()
	if err != nil {
		return err
	}
	file := weightFileOf(roots)
	dir := filepath.Join(cpuRoot(roots), BatchCgroup(b.Parent))

	// A large machine can need a higher weight than the kernel allows. The parent's weight is then lowered instead.
	var errs []error
	scale := min(1, file.max/(b.Class*file.perCPU))
	if wasScaled := readField(filepath.Join(dir, file.name), "") == uint64(file.max); wasScaled || scale < 1 {
		errs = append(errs, file.write(filepath.Join(cpuRoot(roots), b.Parent), scale*float64(b.CPUs)))
	}
	for id, weight := range b.Tasks {
		errs = append(errs, file.write(filepath.Join(dir, id), scale*weight))
	}

	// The kernel rejects a weight for an idle cgroup. Before Linux 5.15, the lowest weight takes the place of cpu.idle.
	_, err = os.Stat(filepath.Join(dir, "cpu.idle"))
	hasIdle := err == nil
	if hasIdle {
		errs = append(errs, SetIdle(BatchCgroup(b.Parent), b.Class == 0))
	}
	if b.Class > 0 || !hasIdle {
		errs = append(errs, file.write(dir, scale*b.Class))
	}
	return errors.Join(errs...)
}

// BatchLock coordinates the daemons that share a BatchCgroup. It yields only while none of them needs it not to.
type BatchLock struct {
	locks cgroupLocks
	key   string
}

// OpenBatchLock returns the lock of BatchCgroup(parent).
func OpenBatchLock(parent string) (*BatchLock, error) {
	roots, err := Hierarchies()
	if err != nil {
		return nil, err
	}
	locks, err := openCgroupLocks(roots, os.O_RDWR)
	if err != nil {
		return nil, err
	}
	return &BatchLock{locks: locks, key: filepath.Join(BatchCgroup(parent), ".weights")}, nil
}

// Apply applies the weights, unless they would make another daemon's containers yield against its decision.
func (l *BatchLock) Apply(b BatchWeights) error {
	if b.Class > 0 {
		if err := l.locks.lock(l.key, unix.F_RDLCK, unix.F_OFD_SETLKW); err != nil {
			return fmt.Errorf("lock the batch cgroup: %w", err)
		}
		return b.Apply()
	}
	alone, err := l.locks.tryLockExclusive(l.key)
	if alone {
		err = b.Apply()
	}
	return errors.Join(err, l.locks.lock(l.key, unix.F_UNLCK, unix.F_OFD_SETLK))
}

// Close releases the lock.
func (l *BatchLock) Close() error { return l.locks.Close() }

// HasRunnableThread reports whether a thread in a cgroup or its descendants is running or waiting for a CPU.
func HasRunnableThread(cgroup string) (found bool, err error) {
	roots, err := Hierarchies()
	if err != nil {
		return false, err
	}
	list := "cgroup.threads"
	if _, v1 := roots["cpu"]; v1 {
		list = "tasks"
	}
	err = filepath.WalkDir(filepath.Join(cpuRoot(roots), cgroup), func(dir string, e fs.DirEntry, err error) error {
		if err != nil || !e.IsDir() {
			return ignoreGone(err)
		}
		threads, err := os.ReadFile(filepath.Join(dir, list))
		for tid := range strings.FieldsSeq(string(threads)) {
			if found = isRunnable(tid); found {
				return fs.SkipAll
			}
		}
		return ignoreGone(err)
	})
	return found, err
}

func isRunnable(tid string) bool {
	stat, err := os.ReadFile("/proc/" + tid + "/task/" + tid + "/stat")
	if err != nil {
		return false // the thread has exited
	}
	text := string(stat)
	return strings.HasPrefix(text[strings.LastIndex(text, ")")+1:], " R") // the command's name may contain anything
}
