package usage

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/apitypes"
)

// A job yields by default, gets CPU time next to a busy service, and stops yielding while its daemon is down.
func TestJobYieldsButIsNotStarved(t *testing.T) {
	t.Parallel()
	root := fmt.Sprintf("muster-classes-%d", os.Getpid())
	t.Cleanup(func() { // after the cluster's cleanup, which knows only the default root
		for _, pattern := range []string{"/*/%s/.shims", "/%s/.shims", "/*/%s", "/%s", "/*/%s-batch", "/%s-batch"} {
			dirs, err := filepath.Glob("/sys/fs/cgroup" + fmt.Sprintf(pattern, root))
			e2e.NoError(t, err)
			for _, dir := range dirs {
				e2e.Await(t, "the removal of "+dir, func() bool { return os.Remove(dir) == nil || !exists(dir) })
			}
		}
	})
	node := e2e.StartClusterWith(t, testbed.Config{
		Resources: "cpus:1;mem:512", Args: []string{"--cgroups-root", root, "--cpuset-cpus", "0"},
	}).AwaitLeader()
	muster := func(args ...string) string {
		return string(node.CLI(append([]string{"--api", node.API()}, args...)...))
	}
	startJob := func(id, fields string) {
		file := filepath.Join(t.TempDir(), "job.yaml")
		e2e.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "id: %s\nrun: {cpus: 0.3, mem: 32, %s}", id, fields), 0o644))
		muster("job", "run", file)
		muster("job", "start", id)
	}
	usageOf := func(prefix string) apitypes.TaskUsage { return awaitUsage(t, node, prefix) }
	awaitIdle := func(what, want string) {
		file := "/sys/fs/cgroup/cpu/" + root + "-batch/cpu.idle"
		if !exists(file) {
			file = "/sys/fs/cgroup/" + root + "-batch/cpu.idle"
		}
		e2e.Await(t, what, func() bool {
			text, err := os.ReadFile(file)
			e2e.NoError(t, err)
			return strings.TrimSpace(string(text)) == want
		})
	}

	startJob("sleeper", "cmd: exec sleep 1000")
	startJob("urgent", "cmd: exec sleep 1000, cpuClass: service")
	if !usageOf("sleeper").Batch || usageOf("urgent").Batch {
		t.Fatalf("want only the job without cpuClass to be batch:\n%s", muster("task", "usage"))
	}
	awaitIdle("the job to yield", "1")
	node.Kill()
	awaitIdle("the job to stop yielding without its daemon", "0")
	node.MustStart()
	node.AwaitHealthy()
	awaitIdle("the job to yield again", "1")

	const busyLoop = "while true; do true; done"
	muster("run", "--detach", "--name", "hog", "--shell", "--", busyLoop)
	startJob("worker", "cmd: "+busyLoop)
	e2e.Await(t, "the job to get CPU time", func() bool { return usageOf("worker").CPUSeconds > 1 })
	if got := usageOf("worker"); got.WaitSeconds == 0 {
		t.Errorf("usage = %+v, want the time that the job has waited", got)
	}
}

// awaitUsage returns the usage of the task whose ID starts with prefix.
func awaitUsage(t *testing.T, node *e2e.Node, prefix string) (usage apitypes.TaskUsage) {
	e2e.Await(t, "the usage of "+prefix, func() bool {
		var view apitypes.UsageView
		e2e.NoError(t, node.GetJSON(t.Context(), "/muster/v1/usage", &view))
		for _, usage = range view.Tasks {
			if strings.HasPrefix(usage.TaskID, prefix) {
				return true
			}
		}
		return false
	})
	return usage
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
