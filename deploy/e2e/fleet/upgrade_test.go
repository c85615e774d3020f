package fleet

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// A node is upgraded after SIGTERM and downgraded after SIGKILL while tasks of every kind run. Each task keeps its
// process and its original shim, and the new daemon can control it.
func TestBinaryIsReplacedWhileTasksRun_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 1)
	d := c.Nodes[0]
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	pids, nested := f.LaunchEveryKind(t, d, "-old")
	shims := d.Shims()
	replace := func(program, version string, stop func()) {
		t.Helper()
		stop()
		if err := d.WaitForExit(t.Context()); err != nil {
			t.Fatal(err)
		}
		d.Muster = program
		d.MustStart()
		c.AwaitLeader()
		id := f.Session.FrameworkID()
		f = e2e.Subscribe(t, d, client.Protobuf, func(info *mesos.FrameworkInfo) { info.Id = id })
		var state struct {
			Muster string `json:"git_tag"`
		}
		if err := d.GetJSON(t.Context(), "/version", &state); err != nil || !strings.HasSuffix(state.Muster, version) {
			t.Errorf("version %q, %v, want %q", state.Muster, err, version)
		}
		e2e.Reconcile(t, f, slices.Sorted(maps.Keys(pids))...)
		for id, pid := range pids {
			if got := int(f.Status(id).GetContainerStatus().GetExecutorPid()); got != pid || syscall.Kill(pid, 0) != nil {
				t.Errorf("the PID of %s changed from %d to %d", id, pid, got)
			}
		}
		for id, pid := range shims {
			if d.Shims()[id] != pid {
				t.Errorf("the shim of %s is no longer PID %d: %v", id, pid, d.Shims())
			}
		}
	}
	// The Died call checks that the daemon has exited.
	replace(e2e.OtherBinary(t), e2e.OtherVersion, func() { _ = d.Signal(syscall.SIGTERM) })
	more, _ := f.LaunchEveryKind(t, d, "-other")
	maps.Copy(pids, more)
	shims = d.Shims()
	e2e.Await(t, "a message through the other daemon", func() bool {
		_ = f.SendMessage(f.Status("custom-old").GetAgentId(), "e-old", "hello") // retried until the executor has resubscribed
		return f.ReceivedMessage("hello")
	})
	replace(e2e.Binary, "", d.Kill)

	for _, suffix := range []string{"-old", "-other"} {
		parent := f.Status("parent" + suffix).GetContainerStatus().GetContainerId().GetValue()
		if suffix == "-old" && !strings.Contains(nested, parent) {
			t.Errorf("%s has the wrong parent: %s", nested, parent)
		}
		call := fmt.Sprintf(`{"type":"%%s","%%s":{"container_id":{"value":"child","parent":{"value":"%s"}}}}`, parent)
		for _, kind := range []string{"KILL_CONTAINER", "WAIT_CONTAINER"} {
			if code, text := e2e.Post(t, d.AgentURL()+"/api/v1", "", fmt.Sprintf(call, kind, strings.ToLower(kind))); code != 200 {
				t.Errorf("%s: %d %s", kind, code, text)
			}
		}
		for _, id := range []string{"plain", "in-pod", "parent"} {
			killTask(f, id+suffix)
			f.AwaitState(mesos.TaskState_TASK_KILLED, id+suffix)
		}
		// This task is killed together with its task group, so it needs no KILL call of its own.
		f.AwaitState(mesos.TaskState_TASK_KILLED, "beside"+suffix)
		e2e.Await(t, "the executor to finish its task", func() bool {
			_ = f.SendMessage(f.Status("custom"+suffix).GetAgentId(), "e"+suffix, "finish custom"+suffix)
			return f.Status("custom"+suffix).GetState() == mesos.TaskState_TASK_FINISHED
		})
	}
	f.LaunchOne("next", "true")
	f.AwaitState(mesos.TaskState_TASK_FINISHED, "next")
}

// killTask kills a task without a grace period.
func killTask(f *e2e.Framework, id string) {
	f.T.Helper()
	policy := &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: proto.Int64(0)}}
	err := f.Session.Call(f.T.Context(), &scheduler.Call{Type: scheduler.Call_KILL.Enum(), Kill: &scheduler.Call_Kill{
		TaskId: &mesos.TaskID{Value: &id}, KillPolicy: policy}})
	if err != nil {
		f.T.Fatal(err)
	}
}
