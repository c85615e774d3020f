package containers

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// A node with a full disk reports the problem, and its resources are not offered. Tasks that exit during that time,
// even while the daemon is down, are still reported.
func TestNodeWithAFullDisk_Long(t *testing.T) {
	t.Parallel()
	isolatetest.NeedRoot(t)
	top := t.TempDir()
	dir := filepath.Join(top, "node1")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	isolatetest.SmallDisk(t, dir, "size=32m,mode=755")
	c := e2e.StartClusterWith(t, testbed.Config{Dir: top})
	d := c.Nodes[0]
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	const waits = "until test -e go; do sleep 0.05; done; exit 3"
	f.RunTask("plain", waits)
	f.RunTask("later", waits)
	f.RunTask("custom", "", e2e.WithCustomExecutor(t, "e"))
	f.LaunchPod("pod", map[string]string{"nested": waits})
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "nested")

	room := e2e.FillDisk(t, dir)
	d.Touch(f.ID(), "plain", "go")
	e2e.Touch(t, d.PodFile(f.ID(), "nested", "go"))
	// The custom executor can still finish its task, because its status update is written to reserved disk space.
	f.MessageExecutor(f.Status("custom").GetAgentId(), "e", "finish custom")
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "custom")
	expectExits := func(f *e2e.Framework, ids ...string) {
		t.Helper()
		f.AwaitState(mesos.TaskState_TASK_FAILED, ids...)
		for _, id := range ids {
			if s := f.Status(id); !strings.Contains(s.GetMessage(), "exited with status 3") {
				t.Errorf("%s: %v", id, s)
			}
		}
	}
	expectExits(f, "plain", "nested")
	keepFull(d, dir)
	out, err := e2e.TryCLI("doctor", "--dir", d.Dir, "--api", d.API(), "-o", "json")
	if err == nil || !strings.Contains(err.Error(), "1 check failed") {
		t.Errorf("muster doctor should report one failed check: %s, %v", out, err)
	}
	e2e.Await(t, "status to report the node as unhealthy", func() bool {
		keepFull(d, dir)
		status, err := e2e.TryCLI("status", "--api", d.API())
		return err == nil && strings.Contains(string(status), "Node node1 is unhealthy")
	})

	d.Kill()
	d.Touch(f.ID(), "later", "go")
	d.MustStart()
	keepFull(d, dir)
	again := e2e.Subscribe(t, d, client.JSON, func(info *mesos.FrameworkInfo) { info.Id = f.Session.FrameworkID() })
	expectExits(again, "later")
	room()
	again.LaunchOne("next", "true")
	again.AwaitState(mesos.TaskState_TASK_FINISHED, "next")
}

// keepFull waits until the agent's resources are no longer offered because its disk is full. It fills the space that
// the agent frees in the meantime, as by deleting the custom executor's sandbox.
func keepFull(d *e2e.Node, dir string) {
	d.T.Helper()
	e2e.Await(d.T, "the agent to be inactive", func() bool {
		e2e.FillDisk(d.T, dir)
		r, err := d.ClientAt(d.API(), client.JSON).Get(d.T.Context(), master.Call_GET_AGENTS)
		all := r.GetGetAgents().GetAgents()
		return err == nil && len(all) == 1 && !all[0].GetActive() && strings.Contains(strings.Join(all[0].GetWithheld(), ""), "is full, and no task can start")
	})
}
