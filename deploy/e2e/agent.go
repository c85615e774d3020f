package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/deploy/testbed"
)

// Sandbox returns the sandbox directory of a task on d.
func (d *Node) Sandbox(framework, task string) string {
	d.T.Helper()
	found, err := filepath.Glob(filepath.Join(d.Dir, "agent", "slaves", "*", "frameworks", framework, "executors", task, "runs", "latest"))
	if err != nil || len(found) != 1 {
		d.T.Fatalf("want one sandbox for %s, got %v, %v", task, found, err)
	}
	return found[0]
}

// Touch makes a file in the sandbox of a task.
func (d *Node) Touch(framework, task, name string) {
	d.T.Helper()
	if err := os.WriteFile(filepath.Join(d.Sandbox(framework, task), name), nil, 0o644); err != nil {
		d.T.Fatal(err)
	}
}

// AwaitSandboxFile waits until a file in a task's sandbox contains all texts, and returns its contents.
func (d *Node) AwaitSandboxFile(framework, task, name string, texts ...string) string {
	d.T.Helper()
	file := filepath.Join(d.Sandbox(framework, task), name)
	var all string
	Await(d.T, name+" of "+task, func() bool {
		b, err := os.ReadFile(file)
		all = string(b)
		for _, text := range texts {
			if err != nil || !strings.Contains(all, text) {
				return false
			}
		}
		return true
	})
	return all
}

// PodFile returns the path of a task's file under the executor "pod", in the layout of the Mesos default executor.
func (d *Node) PodFile(framework, task, name string) string {
	d.T.Helper()
	return filepath.Join(d.Sandbox(framework, "pod"), "tasks", task, name)
}

// AwaitPodFile waits until a file of a pod's task contains text, and returns its contents.
func (d *Node) AwaitPodFile(framework, task, name, text string) (all string) {
	d.T.Helper()
	Await(d.T, name+" of "+task, func() bool {
		b, err := os.ReadFile(d.PodFile(framework, task, name))
		all = string(b)
		return err == nil && strings.Contains(all, text)
	})
	return all
}

// Shims returns the PIDs of a node's shims, keyed by container.
func (d *Node) Shims() map[string]int {
	d.T.Helper()
	found := map[string]int{}
	locks, _ := filepath.Glob(filepath.Join(d.Dir, "containers", "*", "lock")) // the pattern is valid
	for _, lock := range locks {
		text, err := os.ReadFile(lock)
		if err != nil {
			continue // the container has just exited
		}
		pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
		if err == nil && strings.Contains(testbed.CommandLine(fmt.Sprint("/proc/", pid)), d.Dir) { // otherwise the shim has exited
			found[filepath.Base(filepath.Dir(lock))] = pid
		}
	}
	return found
}

// AwaitContainersRemoved waits until all of the daemon's containers are removed.
func (d *Node) AwaitContainersRemoved() {
	d.T.Helper()
	Await(d.T, "all containers to be removed", func() bool {
		left, err := os.ReadDir(filepath.Join(d.Dir, "containers"))
		for _, e := range left {
			if !strings.HasPrefix(e.Name(), ".s") { // skip the driver's own .stage and .shims.log
				return false
			}
		}
		return err == nil
	})
}

// TaskUsage is a task in /muster/v1/usage.
type TaskUsage struct {
	TaskID      string  `json:"task_id"`
	ContainerID string  `json:"container_id"`
	CPUSeconds  float64 `json:"cpu_seconds"`
	MemTotal    float64 `json:"mem_total_bytes"`
	WorkingSet  float64 `json:"mem_working_set_bytes"`
	Allocated   float64 `json:"mem_allocated_bytes"`
	Processes   int     `json:"processes"`
	PID         int     `json:"pid"`
}

// AwaitUsage waits until the daemon reports resource usage for the tasks.
func AwaitUsage(t *testing.T, d *Node, ids ...string) map[string]TaskUsage {
	t.Helper()
	out := map[string]TaskUsage{}
	Await(t, "usage of "+strings.Join(ids, ", "), func() bool {
		var view struct{ Tasks []TaskUsage }
		if d.GetJSON(t.Context(), "/muster/v1/usage", &view) != nil {
			return false
		}
		clear(out)
		for _, u := range view.Tasks {
			if slices.Contains(ids, u.TaskID) {
				out[u.TaskID] = u
			}
		}
		return len(out) == len(ids)
	})
	return out
}

// Touch creates an empty file.
func Touch(t *testing.T, file string) {
	t.Helper()
	if err := os.WriteFile(file, nil, 0o644); err != nil {
		t.Fatal(err)
	}
}

// FillDisk uses up the free space of the file system at dir, and returns a function that frees it.
func FillDisk(t *testing.T, dir string) (room func()) {
	t.Helper()
	name := filepath.Join(dir, "fill")
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o666)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, size := range []int{1 << 20, 4096} {
		for err = nil; err == nil; {
			_, err = f.Write(make([]byte, size))
		}
		if !errors.Is(err, unix.ENOSPC) {
			t.Fatal(err)
		}
	}
	return func() {
		t.Helper()
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
}
