//go:build cgo

package shim

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

func TestControllersMountedTogetherShareAHierarchy(t *testing.T) {
	root := t.TempDir()
	for _, dir := range []string{"cpu,cpuacct", "memory"} {
		if err := os.MkdirAll(filepath.Join(root, dir, "cgroup.procs"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, link := range []string{"cpu", "cpuacct"} {
		if err := os.Symlink("cpu,cpuacct", filepath.Join(root, link)); err != nil {
			t.Fatal(err)
		}
	}
	got := findHierarchies(root, "cpu", "cpuacct", "cpuset", "memory")
	want := []hierarchy{{dir: "cpu,cpuacct", links: []string{"cpu", "cpuacct"}}, {dir: "memory"}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
