package state

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"muster/isolate/isolatetest"
)

// If several daemons run on one machine, a stopping daemon may try to remove the shared cgroup just as another daemon
// is about to start a container in it.
func TestCgroupStaysWhileAContainerIsAboutToStartInIt(t *testing.T) {
	isolatetest.NeedRoot(t)
	parent := fmt.Sprintf("/muster/test-join-%d", os.Getpid())
	roots, err := Hierarchies()
	if err != nil {
		t.Fatal(err)
	}
	shims := filepath.Join(cpuRoot(roots), ShimCgroup(parent))
	there := func() bool {
		_, err := os.Stat(shims)
		return err == nil
	}
	done, err := EnsureParentCgroup(parent, 1)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(shims, 0o755); err != nil { // a shim creates this cgroup before it enters it
		t.Fatal(err)
	}
	if err := RemoveParentCgroup(parent); err != nil || !there() {
		t.Errorf("Leave returned %v; cgroup exists: %v, want true", err, there())
	}
	done()
	if err := RemoveParentCgroup(parent); err != nil || there() {
		t.Errorf("last Leave returned %v; cgroup exists: %v, want false", err, there())
	}
}

func TestWeightScalesWithCPUs(t *testing.T) {
	for _, c := range []struct {
		controller, file string
		cpus             int
		want             string
	}{
		{"cpu", "cpu.shares", 1, "1024"},
		{"cpu", "cpu.shares", 48, "49152"},
		{"cpu", "cpu.shares", 300, "262144"},
		{"", "cpu.weight", 1, "100"},
		{"", "cpu.weight", 48, "4800"},
		{"", "cpu.weight", 300, "10000"},
	} {
		root := t.TempDir()
		if err := setParentWeight(map[string]string{c.controller: root, "memory": "/nowhere"}, "/muster/a", c.cpus); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(filepath.Join(root, "muster/a", c.file))
		if err != nil || string(got) != c.want {
			t.Errorf("%s for %d CPUs = %q (error %v), want %s", c.file, c.cpus, got, err, c.want)
		}
		for _, dir := range []string{root, filepath.Join(root, "muster")} {
			got, err := os.ReadFile(filepath.Join(dir, "cgroup.subtree_control"))
			if passed := err == nil && string(got) == "+cpu"; passed == (c.controller == "cpu") {
				t.Errorf("%s: controllers must be enabled for children on cgroup v2 only: %q, %v", c.file, got, err)
			}
		}
	}
}
