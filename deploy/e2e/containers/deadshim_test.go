package containers

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
)

// killShim kills the shim of a container.
func killShim(d *e2e.Node, id *mesos.ContainerID) {
	d.T.Helper()
	name := id.Path()
	pid, ok := d.Shims()[name]
	if !ok {
		d.T.Fatalf("container %s has no shim: %v", name, d.Shims())
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		d.T.Fatal(err)
	}
}

// expectLost waits until the tasks whose shims were killed have reached a terminal state and their processes have exited.
func expectLost(f *e2e.Framework, pids map[string]int, ids ...string) {
	f.T.Helper()
	f.AwaitTerminal(ids...)
	for _, id := range ids {
		s := f.Status(id)
		withItsGroup := s.GetState() == mesos.TaskState_TASK_KILLED && strings.HasPrefix(id, "beside")
		if !withItsGroup && (s.GetState() != mesos.TaskState_TASK_FAILED || s.GetReason() != mesos.TaskStatus_REASON_EXECUTOR_TERMINATED || s.GetMessage() == "") {
			f.T.Errorf("%v", s)
		}
		if n := f.Count(func() int { return len(f.TerminalUpdates[id]) }); n != 1 {
			f.T.Errorf("got %d terminal updates for %s, want 1", n, id)
		}
		e2e.Await(f.T, "the process of "+id+" to exit", func() bool { return testbed.CommandLine(fmt.Sprint("/proc/", pids[id])) == "" })
	}
}

// A task terminates when its shim is killed, whether or not the daemon is running. Its framework is notified, and no
// process or container is left.
func TestDeadShims(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 1)
	d := c.Nodes[0]
	f := e2e.Subscribe(t, d, client.Protobuf, func(info *mesos.FrameworkInfo) { info.Checkpoint = new(true) })
	pids, nested := f.LaunchEveryKind(t, d, "-1")
	killShim(d, f.Status("parent-1").GetContainerStatus().GetContainerId().Nested("child"))
	waited := `{"type":"WAIT_CONTAINER","wait_container":{"container_id":` + nested + `}}`
	if code, text := e2e.Post(t, d.AgentURL()+"/api/v1", "", waited); code != http.StatusOK || !strings.Contains(text, "shim") {
		t.Errorf("WAIT_CONTAINER: %d %s", code, text)
	}
	for _, id := range []string{"plain-1", "custom-1", "parent-1", "in-pod-1"} {
		killShim(d, f.Status(id).GetContainerStatus().GetContainerId())
		expectLost(f, pids, id)
	}
	expectLost(f, pids, "beside-1")
	d.AwaitContainersRemoved()

	// Kill the pod's shim, and then all other shims while the daemon is down.
	pids, _ = f.LaunchEveryKind(t, d, "-2")
	killShim(d, f.Status("in-pod-2").GetContainerStatus().GetContainerId().GetParent())
	expectLost(f, pids, "in-pod-2", "beside-2")
	d.Kill()
	for _, pid := range d.Shims() {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
	}
	d.MustStart()
	c.AwaitLeader()
	again := e2e.Subscribe(t, d, client.Protobuf, func(info *mesos.FrameworkInfo) {
		info.Id, info.Checkpoint = f.Session.FrameworkID(), new(true)
	})
	expectLost(again, pids, "plain-2", "custom-2", "parent-2")
	d.AwaitContainersRemoved()
}
