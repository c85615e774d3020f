package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/deploy/e2e/cluster"
	"muster/isolate/isolatetest"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// fill uses up the free space of the file system at dir, and returns a function that frees it.
func fill(t *testing.T, dir string) (room func()) {
	t.Helper()
	name := filepath.Join(dir, "fill")
	f, err := os.Create(name)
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

// A node with a full disk reports the problem, and its resources are not offered. Tasks that exit during that time,
// even while the daemon is down, are reported once there is free space again.
func TestNodeWithAFullDisk_Long(t *testing.T) {
	t.Parallel()
	isolatetest.NeedRoot(t)
	top := t.TempDir()
	dir := filepath.Join(top, "node1")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	isolatetest.SmallDisk(t, dir, "size=32m,mode=755")
	c := clusterOf(t, cluster.Config{Dir: top})
	d := c.nodes[0]
	f := subscribe(t, d, client.Protobuf, nil)
	const waits = "until test -e go; do sleep 0.05; done; exit 3"
	f.begin("plain", waits)
	f.begin("later", waits)
	f.begin("custom", "", custom(t, "e"))
	f.group("pod", map[string]string{"nested": waits})
	f.in(mesos.TaskState_TASK_RUNNING, "nested")

	room := fill(t, dir)
	d.touch(f.id(), "plain", "go")
	touch(t, d.podFile(f.id(), "nested", "go"))
	// The custom executor can still finish its task, because its status update is written to reserved disk space.
	f.messageExecutor(f.status("custom").GetAgentId(), "e", "finish custom")
	f.in(mesos.TaskState_TASK_FINISHED, "custom")
	d.isFull()
	out, err := command("doctor", "--dir", d.Dir, "--api", d.API(), "-o", "json")
	if err == nil || !strings.Contains(err.Error(), "1 check failed") {
		t.Errorf("muster doctor should report one failed check: %s, %v", out, err)
	}
	d.awaitText("Node node1 is unhealthy", "status")

	d.Kill()
	d.touch(f.id(), "later", "go")
	d.start()
	d.isFull()
	again := subscribe(t, d, client.JSON, func(info *mesos.FrameworkInfo) { info.Id = f.session.FrameworkID() })
	for _, id := range []string{"plain", "later", "nested"} {
		if states := again.statesOf(id); slices.ContainsFunc(states, mesos.TaskState.Terminal) {
			t.Errorf("%s reported states %v, although its terminal state could not be checkpointed", id, states)
		}
	}
	room()
	again.in(mesos.TaskState_TASK_FAILED, "plain", "later", "nested")
	for _, id := range []string{"plain", "later", "nested"} {
		if s := again.status(id); !strings.Contains(s.GetMessage(), "exited with status 3") {
			t.Errorf("%s: %v", id, s)
		}
	}
	again.launchOne("next", "true")
	again.in(mesos.TaskState_TASK_FINISHED, "next")
}

// isFull waits until the agent's resources are no longer offered because its disk is full.
func (d *daemon) isFull() {
	d.t.Helper()
	await(d.t, "the agent to be inactive", func() bool {
		r, err := d.at(d.API(), client.JSON).Get(d.t.Context(), master.Call_GET_AGENTS)
		all := r.GetGetAgents().GetAgents()
		return err == nil && len(all) == 1 && !all[0].GetActive() && strings.Contains(strings.Join(all[0].GetWithheld(), ""), "is full, and no task can start")
	})
}
