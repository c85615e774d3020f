package state

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/isolate/isolatetest"
)

// unified creates a cgroup v2 directory, even on a machine whose controllers are on v1.
func unified(t *testing.T) string {
	t.Helper()
	isolatetest.NeedRoot(t)
	for _, mount := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		if _, err := os.Stat(filepath.Join(mount, "cgroup.controllers")); err != nil {
			continue
		}
		dir := filepath.Join(mount, "muster", fmt.Sprintf("test-state-%d", os.Getpid()))
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := os.Remove(dir); err != nil {
				t.Error(err)
			}
			_ = os.Remove(filepath.Dir(dir)) // succeeds only if no other test is using the parent cgroup
		})
		return dir
	}
	t.Fatal("cgroup2 is not mounted at or below /sys/fs/cgroup, which containers require")
	return ""
}

// frozen reports whether the kernel says that all processes in a cgroup are frozen.
func frozen(t *testing.T, dir string) bool {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "cgroup.events"))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Contains(string(text), "frozen 1")
}

func TestFreezeSuspendsProcessesOnCgroupV2(t *testing.T) {
	dir := unified(t)
	cgroups := map[string]string{"": dir}
	cmd := exec.Command("sleep", "1000")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Kill() // SIGKILL also works on a frozen process
		_ = cmd.Wait()         // fails, because the process was killed
	}()
	if err := os.WriteFile(filepath.Join(dir, "cgroup.procs"), fmt.Append(nil, cmd.Process.Pid), 0); err != nil {
		t.Fatal(err)
	}
	for _, want := range []bool{true, true, false} { // freezing is idempotent
		if err := Freeze(cgroups, want); err != nil {
			t.Fatal(err)
		}
		if Frozen(cgroups) != want {
			t.Errorf("Frozen() = %v, want %v", !want, want)
		}
		for end := time.Now().Add(time.Minute); frozen(t, dir) != want; {
			if time.Now().After(end) {
				t.Fatalf("timed out waiting for the kernel to report frozen = %v", want)
			}
		}
	}
}

func TestCPUQuotaOnCgroupV2(t *testing.T) {
	dir := t.TempDir()
	for quota, want := range map[int64]string{50_000: "50000 100000", -1: "max 100000"} {
		if err := LimitCPU(map[string]string{"": dir}, quota); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(filepath.Join(dir, "cpu.max")); err != nil || string(got) != want {
			t.Errorf("%d: %q, %v", quota, got, err)
		}
		if got, err := cpuQuota(map[string]string{"": dir}); err != nil || got != quota {
			t.Errorf("cpuQuota() did not return the written quota %d: got %d, %v", quota, got, err)
		}
	}
	// Also test against the real kernel if the CPU controller is on cgroup v2.
	dir = unified(t)
	parent := filepath.Dir(dir)
	for _, above := range []string{filepath.Dir(parent), parent} {
		_ = os.WriteFile(filepath.Join(above, "cgroup.subtree_control"), []byte("+cpu"), 0) // fails if the controller is on v1
	}
	_, noLimit := os.Stat(filepath.Join(dir, "cpu.max"))
	isolatetest.SkipUnless(t, !errors.Is(noLimit, fs.ErrNotExist) || IsCgroupV2(), "the CPU controller on cgroup v2")
	if err := LimitCPU(map[string]string{"": dir}, 50_000); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(filepath.Join(dir, "cpu.max")); err != nil || string(got) != "50000 100000\n" {
		t.Errorf("%q, %v", got, err)
	}
}
