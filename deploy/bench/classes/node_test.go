//go:build classes

package classes

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
	"muster/isolate/isolatetest"
)

// node is a cluster of one node. Its methods fail the test on an error.
type node struct {
	*testbed.Machine
	t   testing.TB
	ctx context.Context // canceled by an interrupt
}

// startNode starts a node that offers the machine's CPUs. It runs in the network of host, or on a loopback address if
// host is nil.
func startNode(t testing.TB, host *hosts.Host) node {
	isolatetest.NeedRoot(t)
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt)
	t.Cleanup(stop)

	// Another daemon on this machine would change the weights of the default cgroups. Unlike a flag, the variable also
	// applies to `muster purge`, which removes the cgroups.
	t.Setenv("MUSTER_CGROUPS_ROOT", fmt.Sprintf("muster-classes-%d", os.Getpid()))
	cfg := testbed.Config{
		Muster:    e2e.Binary,
		Dir:       t.TempDir(),
		Resources: fmt.Sprintf("cpus:%d;mem:%d;disk:8192", runtime.NumCPU(), 1024+256*runtime.NumCPU()),
	}
	if host != nil {
		cfg.Hosts = []*hosts.Host{host}
	}
	cluster, err := testbed.Start(ctx, cfg)
	e2e.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(cluster.Logs())
		}
		e2e.NoError(t, cluster.Stop())
	})
	return node{cluster.Machines[0], t, ctx}
}

// muster runs a command of the CLI.
func (n node) muster(args ...string) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.ctx, 3*testbed.Timeout)
	defer cancel()
	cmd := n.Command(args...)
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + filepath.Dir(n.Dir), "MUSTER_API=" + n.API(),
		"DOCKER_HOST=unix://" + filepath.Join(n.Dir, "no-docker.sock"),
	}
	out, err := testbed.Output(ctx, n.Host, cmd)
	if err != nil {
		n.t.Fatalf("muster %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// writeDefinition writes a value to a temporary JSON file, and returns its path.
func (n node) writeDefinition(value any) string {
	text, err := json.Marshal(value)
	e2e.NoError(n.t, err)
	file := filepath.Join(n.t.TempDir(), "definition.json")
	e2e.NoError(n.t, os.WriteFile(file, text, 0o644))
	return file
}

// awaitTasks waits until exactly count tasks have name in their ID, and returns their PIDs.
func (n node) awaitTasks(name string, count int) (pids []int) {
	n.t.Helper()
	e2e.NoError(n.t, testbed.Await(n.ctx, fmt.Sprintf("%d tasks of %s", count, name), func() bool {
		var usage struct {
			Tasks []struct {
				ID  string `json:"task_id"`
				PID int
			}
		}
		err := n.GetJSON(n.ctx, "/muster/v1/usage", &usage)
		pids = nil
		for _, task := range usage.Tasks {
			if strings.Contains(task.ID, name) {
				pids = append(pids, task.PID)
			}
		}
		return err == nil && len(pids) == count
	}))
	return pids
}

// A cpuSample is the CPU time that the kernel had accounted to the cgroups of some tasks at one moment.
type cpuSample struct {
	at   time.Time
	used []time.Duration
}

func (n node) sampleCPU(pids []int) cpuSample {
	n.t.Helper()
	s := cpuSample{at: time.Now()}
	for _, pid := range pids {
		used, err := testbed.CgroupCPUTime(pid)
		e2e.NoError(n.t, err)
		s.used = append(s.used, used)
	}
	return s
}

// cpusSince returns the mean number of CPUs that a task has used since an earlier sample.
func (s cpuSample) cpusSince(earlier cpuSample, task int) float64 {
	return (s.used[task] - earlier.used[task]).Seconds() / s.at.Sub(earlier.at).Seconds()
}
