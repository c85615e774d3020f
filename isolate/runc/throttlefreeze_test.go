package runc_test

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/isolate"
	"muster/isolate/runc/state"
)

// quota returns a container's CPU quota, on cgroup v1 or v2.
func quota(t *testing.T, s isolate.Status) string {
	t.Helper()
	file := filepath.Join(s.Cgroups["cpu"], "cpu.cfs_quota_us")
	if state.IsCgroupV2() {
		file = filepath.Join(s.Cgroups[""], "cpu.max")
	}
	body, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	first, _, _ := strings.Cut(strings.TrimSpace(string(body)), " ")
	return first
}

// cpuTime returns the kernel's CPU accounting for a container.
func cpuTime(t *testing.T, s isolate.Status) string {
	t.Helper()
	file := filepath.Join(s.Cgroups["cpuacct"], "cpuacct.usage")
	if state.IsCgroupV2() {
		file = filepath.Join(s.Cgroups[""], "cpu.stat")
	}
	body, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	first, _, _ := strings.Cut(string(body), "\n")
	return first
}

func TestCPULimitChangesWhileItRuns(t *testing.T) {
	b := newBench(t)
	free, own := b.shell("exec sleep 1000"), b.shell("exec sleep 1000")
	free.Revocable, own.Revocable = true, true
	own.Limits = map[string]float64{"cpus": 0.7, "mem": math.Inf(1)}
	for _, c := range []struct {
		spec isolate.Spec
		none string
	}{{free, pick(state.IsCgroupV2(), "max", "-1")}, {own, "70000"}} {
		s, err := b.Start(t.Context(), c.spec)
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			cpus float64
			want string
		}{{0.25, "25000"}, {0.25, "25000"}, {1.5, "150000"}, {0, "1000"}, {math.Inf(1), c.none}, {math.Inf(1), c.none}} {
			if err := b.open().LimitCPU(c.spec.ID, step.cpus); err != nil { // a new driver, as after a restart
				t.Fatal(err)
			}
			if got := quota(t, s); got != step.want {
				t.Errorf("with a limit of %v CPUs, the CPU quota is %s, want %s", step.cpus, got, step.want)
			}
		}
	}
}

// On cgroup v1, the memory limit cannot be raised above the limit on memory plus swap.
func TestResizeLiftsAndRestoresMemoryLimit(t *testing.T) {
	b := newBench(t)
	spec := b.shell("exec sleep 1000")
	spec.Resources = resources(t, "cpus:0.5;mem:32")
	s, err := b.Start(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(s.Cgroups[""], "memory.max")
	if dir, v1 := s.Cgroups["memory"]; v1 {
		file = filepath.Join(dir, "memory.limit_in_bytes")
	}
	for _, mb := range []float64{math.Inf(1), 64, math.Inf(1)} {
		if err := b.Resize(spec.ID, spec.Resources, map[string]float64{"mem": mb}); err != nil {
			t.Fatalf("failed to resize to %v MB: %v", mb, err)
		}
		text, err := os.ReadFile(file)
		limit := strings.TrimSpace(string(text))
		unlimited := limit == "max" || len(limit) > 18
		if err != nil || unlimited != math.IsInf(mb, 1) || !unlimited && limit != "67108864" {
			t.Errorf("unexpected memory limit after a resize to %v MB: %s (error: %v)", mb, limit, err)
		}
	}
}

// When a revocable pod gets another task, its CPU limit is raised, but the new limit applies only after throttling
// ends.
func TestResizedContainerKeepsNoOldCPULimit(t *testing.T) {
	b := newBench(t)
	spec := b.shell("exec sleep 1000")
	spec.Revocable, spec.Resources, spec.Limits = true, resources(t, "cpus{REV}:0.5;mem:32"), map[string]float64{"cpus": 0.7}
	s, err := b.Start(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	resize := func(cpus float64) error {
		return b.open().Resize(spec.ID, resources(t, "cpus{REV}:1;mem:32"), map[string]float64{"cpus": cpus})
	}
	limit := func(cpus float64) error { return b.open().LimitCPU(spec.ID, cpus) }
	for i, step := range []struct {
		do   func(float64) error
		cpus float64
		want string
	}{{resize, 1.4, "140000"}, {limit, 0.25, "25000"}, {resize, 2.1, "25000"}, {limit, math.Inf(1), "210000"}, {resize, 0.7, "70000"}} {
		if err := step.do(step.cpus); err != nil {
			t.Fatal(err)
		}
		if got := quota(t, s); got != step.want {
			t.Errorf("step %d: CPU quota = %s, want %s", i, got, step.want)
		}
	}
}

func TestFrozenContainerUsesNoCPUUntilThawed(t *testing.T) {
	b := newBench(t)
	spec := b.shell("while :; do :; done")
	spec.Revocable = true
	s, err := b.Start(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	used := func() bool {
		from := cpuTime(t, s)
		time.Sleep(50 * time.Millisecond) // give the container time to use CPU
		return cpuTime(t, s) != from
	}
	for range 2 { // a restarted daemon may freeze the container again
		if err := b.open().Freeze(spec.ID); err != nil {
			t.Fatal(err)
		}
		// Each process stops at its next opportunity, which can take a while on a busy machine.
		eventually(t, "the container to freeze", func() bool { return !used() })
		if !state.Frozen(s.Cgroups) {
			t.Error("Frozen() = false for a frozen container, want true")
		}
	}
	for range 2 {
		if err := b.open().Thaw(spec.ID); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "the container to resume", used)
	if state.Frozen(s.Cgroups) {
		t.Error("Frozen() = true for a running container, want false")
	}
}

// Throttling a container must not block while Destroy hangs on that container, because the same caller also has to
// throttle other containers.
func TestControlDoesNotWaitForDestroy(t *testing.T) {
	b := newBench(t)
	spec := b.shell("exec sleep 1000")
	s := b.start(spec)
	if err := syscall.Kill(b.shimOf(spec), syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	destroyed := make(chan error, 1)
	go func() { destroyed <- b.Destroy(t.Context(), spec.ID) }()
	eventually(t, "the command to exit", func() bool { _, alive := state.StartTime(s.PID); return !alive })
	for name, do := range map[string]func() error{
		"limit": func() error { return b.LimitCPU(spec.ID, .5) }, "freeze": func() error { return b.Freeze(spec.ID) }, "thaw": func() error { return b.Thaw(spec.ID) },
	} {
		if err := do(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	select {
	case err := <-destroyed:
		t.Errorf("the call blocked until the container was destroyed: %v", err)
	default:
		if err := <-destroyed; err != nil {
			t.Error(err)
		}
	}
}

func TestFrozenContainerCanBeKilled(t *testing.T) {
	b := newBench(t)
	for name, end := range map[string]func(isolate.ID) error{
		"SIGTERM": func(id isolate.ID) error { return b.Signal(id, int(syscall.SIGTERM), true) },
		"SIGKILL": func(id isolate.ID) error { return b.Signal(id, int(syscall.SIGKILL), true) },
		"Destroy": func(id isolate.ID) error { return b.Destroy(t.Context(), id) },
	} {
		t.Run(name, func(t *testing.T) {
			spec := b.shell("exec sleep 1000")
			if _, err := b.Start(t.Context(), spec); err != nil {
				t.Fatal(err)
			}
			if err := b.Freeze(spec.ID); err != nil {
				t.Fatal(err)
			}
			if err := end(spec.ID); err != nil {
				t.Fatal(err)
			}
			exit, err := b.Wait(t.Context(), spec.ID)
			if name == "Destroy" {
				if !errors.Is(err, isolate.ErrUnknownContainer) {
					t.Fatalf("after Destroy: got %+v, %v, want ErrUnknownContainer", exit, err)
				}
			} else if err != nil || exit.Signal == 0 {
				t.Fatalf("exit %+v, %v", exit, err)
			}
			if err := b.Thaw("nosuch"); !errors.Is(err, isolate.ErrUnknownContainer) {
				t.Fatalf("Thaw of an unknown container: got %v, want ErrUnknownContainer", err)
			}
		})
	}
}
