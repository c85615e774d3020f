package runc_test

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/isolate"
	"muster/isolate/reconcile"
	"muster/isolate/runc"
	"muster/isolate/runc/state"
	"muster/offers/resource"
)

func (b *bench) startBatch(line string) (isolate.ID, isolate.Status) {
	spec := b.shell(line)
	spec.Batch = true
	return spec.ID, b.start(spec)
}

func cgroupDir(s isolate.Status, controller string) string {
	return cmp.Or(s.Cgroups[controller], s.Cgroups[""])
}

// weightOf returns the weight of a cgroup in CPUs, or 0 if it is idle.
func weightOf(t *testing.T, dir string) float64 {
	switch {
	case readNumber(t, dir, "cpu.idle") == 1:
		return 0
	case state.IsCgroupV2():
		return float64(readNumber(t, dir, "cpu.weight")) / 100
	}
	return float64(readNumber(t, dir, "cpu.shares")) / 1024
}

// setWeights returns the weight of the class right after the call.
func setWeights(t *testing.T, d *runc.Driver, class string, now, fallback isolate.BatchWeights) float64 {
	t.Helper()
	if err := d.SetBatchWeights(now, fallback); err != nil {
		t.Fatal(err)
	}
	return weightOf(t, class)
}

func waitUntil(t *testing.T, what string, met func() bool) {
	t.Helper()
	deadline := time.After(time.Minute)
	for poll := time.Tick(10 * time.Millisecond); !met(); {
		select {
		case <-poll:
		case <-deadline:
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func TestBatchContainersYieldAndShareInProportion(t *testing.T) {
	b := newBench(t)
	service := b.start(b.shell("exec sleep 1000"))
	all := readNumber(t, filepath.Dir(cgroupDir(service, "pids")), "pids.max")
	id, s := b.startBatch("exec sleep 1000")
	dir := cgroupDir(s, "cpu")
	class := filepath.Dir(dir)
	if !s.Batch || class != state.BatchCgroup(filepath.Dir(cgroupDir(service, "cpu"))) {
		t.Fatalf("status = %+v, want the batch cgroup", s)
	}
	if got := weightOf(t, dir); got != .5 {
		t.Errorf("weight = %v, want the request of 0.5", got)
	}
	more, err := resource.Parse("cpus:1.5;mem:64")
	if err := errors.Join(err, b.Resize(id, more, nil)); err != nil || weightOf(t, dir) != 1.5 {
		t.Errorf("weight after a resize = %v, %v; want 1.5", weightOf(t, dir), err)
	}
	pids := func(s isolate.Status) int { return readNumber(t, filepath.Dir(cgroupDir(s, "pids")), "pids.max") }
	if sum := pids(service) + pids(s); sum > all+1 {
		t.Errorf("both classes can have %d processes, want %d as before", sum, all)
	}

	promoted := isolate.BatchWeights{Class: 3, Tasks: map[string]float64{string(id): 2, "exited": 1}}
	if got := setWeights(t, b.Driver, class, promoted, promoted); got != 3 || weightOf(t, dir) != 2 {
		t.Errorf("weights = %v and %v, want 3 and 2", got, weightOf(t, dir))
	}
	if got := setWeights(t, b.Driver, class, isolate.BatchWeights{}, promoted); got != 0 {
		t.Errorf("weight of the class = %v, want it to be idle", got)
	}
}

func TestBatchWeightBeyondTheKernelsLimitKeepsItsRatio(t *testing.T) {
	b := newBench(t)
	services := filepath.Dir(cgroupDir(b.start(b.shell("exec sleep 1000")), "cpu"))
	_, s := b.startBatch("exec sleep 1000")
	class, usual := filepath.Dir(cgroupDir(s, "cpu")), weightOf(t, services)
	high := isolate.BatchWeights{Class: 400}
	if got := setWeights(t, b.Driver, class, high, high) / weightOf(t, services) * usual; got < 390 || got > 410 {
		t.Errorf("effective weight = %v, want 400", got)
	}
	setWeights(t, b.Driver, class, isolate.BatchWeights{}, isolate.BatchWeights{})
	if got := weightOf(t, services); got != usual {
		t.Errorf("weight of the services = %v, want %v again", got, usual)
	}
}

func TestBatchClassGetsItsFallbackWhenTheDaemonHangsOrStops(t *testing.T) {
	b := newBench(t)
	began := time.Now()
	id, s := b.startBatch("exec sleep 1000")
	dir := cgroupDir(s, "cpu")
	class := filepath.Dir(dir)
	if got := weightOf(t, class); got != 0 && time.Since(began) < state.WatchdogTimeout {
		t.Errorf("weight of the class = %v, want it to be idle from the start", got)
	}
	waitUntil(t, "the class stops yielding", func() bool { return weightOf(t, class) > 0 })

	daemon, err := runc.New(b.cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	fallback := isolate.BatchWeights{Class: 5, Tasks: map[string]float64{string(id): .25}}
	if got := setWeights(t, daemon, class, isolate.BatchWeights{}, fallback); got != 0 {
		t.Errorf("weight of the class = %v, want it to be idle", got)
	}
	if err := daemon.Close(); err != nil {
		t.Fatal(err)
	}
	waitUntil(t, "the fallback applies", func() bool { return weightOf(t, class) == 5 && weightOf(t, dir) == .25 })
}

func TestDaemonDoesNotUndoAnotherDaemonsPromotion(t *testing.T) {
	b := newBench(t)
	_, s := b.startBatch("exec sleep 1000")
	class, other := filepath.Dir(cgroupDir(s, "cpu")), b.open()
	promoted := isolate.BatchWeights{Class: 3}
	setWeights(t, b.Driver, class, promoted, promoted)
	if got := setWeights(t, other, class, isolate.BatchWeights{}, promoted); got != 3 {
		t.Errorf("weight of the class = %v, want 3", got)
	}
}

func TestBatchContainersAreKeptWithinTheParentsLimits(t *testing.T) {
	limits := [][3]string{{"memory", "memory.limit_in_bytes", "512M"}, {"cpu", "cpu.cfs_quota_us", "100000"}}
	if state.IsCgroupV2() {
		limits = [][3]string{{"", "memory.max", "512M"}, {"", "cpu.max", "100000"}, {"", "cpuset.cpus", "0"}}
	}
	for _, limit := range limits {
		t.Run(limit[1], func(t *testing.T) {
			b := newBench(t)
			b.startBatch("exec sleep 1000")
			parent := filepath.Dir(cgroupDir(b.start(b.shell("exec sleep 1000")), limit[0]))
			check := b.Checks()[reconcile.TaskCgroups]
			if err := errors.Join(check(nil), os.WriteFile(filepath.Join(parent, limit[1]), []byte(limit[2]), 0)); err != nil {
				t.Fatal(err)
			}
			if _, s := b.startBatch("exec sleep 1000"); s.Batch || filepath.Dir(cgroupDir(s, limit[0])) != parent {
				t.Errorf("a new container is in %s, outside the limit", cgroupDir(s, limit[0]))
			}
			if err := check(nil); err == nil || strings.Count(err.Error(), "outside the new limits") != 1 {
				t.Errorf("got %v, want a report of the earlier container", err)
			}
		})
	}
}

func TestIsRunnableTellsBusyFromSleepingContainers(t *testing.T) {
	b := newBench(t)
	busy, _ := b.startBatch("while :; do :; done")
	sleeping, _ := b.startBatch("exec sleep 1000")
	for id, want := range map[isolate.ID]bool{busy: true, sleeping: false, "unknown": false} {
		waitUntil(t, "the state of "+string(id)+" is right", func() bool {
			got, err := b.IsRunnable(id)
			if err != nil {
				t.Fatal(err)
			}
			return got == want
		})
	}
}

func TestDestroyFindsABatchContainerWithoutItsRecord(t *testing.T) {
	b := newBench(t)
	id, s := b.startBatch("exec sleep 1000")
	err := os.WriteFile(filepath.Join(b.cfg.Dir, string(id), "task.json"), []byte("{"), 0o600)
	if err := errors.Join(err, b.Destroy(t.Context(), id)); err != nil {
		t.Fatal(err)
	}
	if _, alive := state.StartTime(s.PID); alive {
		t.Error("the container is still running")
	}
}

func TestBatchContainerCannotUseAllProcessesOfItsClass(t *testing.T) {
	b := newBench(t)
	spec := b.shell("exec sleep 1000")
	spec.Batch, spec.HighLimits = true, true
	dir := cgroupDir(b.start(spec), "pids")
	if own, all := readNumber(t, dir, "pids.max"), readNumber(t, filepath.Dir(dir), "pids.max"); own > max(all/2, 4096) {
		t.Errorf("the container may use %d of %d processes", own, all)
	}
}

// killWatchdog kills the watchdog of the bench's driver, and waits until it has exited.
func (b *bench) killWatchdog(t *testing.T) {
	t.Helper()
	processes, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range processes {
		log, err := os.Readlink(filepath.Join(dir, "fd/1"))
		if err != nil || filepath.Dir(log) != b.cfg.Dir {
			continue
		}
		args, err := os.ReadFile(filepath.Join(dir, "cmdline"))
		if err != nil || !strings.Contains(string(args), state.WatchdogVerb) {
			continue
		}
		pid, err := strconv.Atoi(filepath.Base(dir))
		if err != nil {
			t.Fatal(err)
		}
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			t.Fatal(err)
		}
		waitUntil(t, "the watchdog has exited", func() bool { return syscall.Kill(pid, 0) != nil })
		return
	}
	t.Log("the watchdog has already timed out")
}

func TestKilledWatchdogIsReplaced(t *testing.T) {
	b := newBench(t)
	_, s := b.startBatch("exec sleep 1000")
	class := filepath.Dir(cgroupDir(s, "cpu"))
	b.killWatchdog(t)

	setWeights(t, b.Driver, class, isolate.BatchWeights{Class: 3}, isolate.BatchWeights{Class: 5})
	waitUntil(t, "the fallback applies", func() bool { return weightOf(t, class) == 5 })
}

// Without the refresh, the watchdog would apply the fallback although the daemon is running.
func TestUnchangedBatchWeightsAreRefreshed(t *testing.T) {
	b := newBench(t)
	_, s := b.startBatch("exec sleep 1000")
	class := filepath.Dir(cgroupDir(s, "cpu"))
	now := isolate.BatchWeights{Class: 3}
	setWeights(t, b.Driver, class, now, isolate.BatchWeights{Class: 5})

	other := state.BatchWeights{Parent: b.cfg.Cgroup, CPUs: 1, Class: 7}
	if err := other.Apply(); err != nil {
		t.Fatal(err)
	}
	waitUntil(t, "the weights are written again", func() bool {
		return setWeights(t, b.Driver, class, now, isolate.BatchWeights{Class: 5}) == 3
	})
}
