package e2e

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

// A node is upgraded after SIGTERM and downgraded after SIGKILL while tasks of every kind run. Each task keeps its
// process and its original shim, and the new daemon can control it.
func TestBinaryIsReplacedWhileTasksRun_Long(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	d := c.nodes[0]
	f := subscribe(t, d, client.Protobuf, nil)
	pids, nested := f.ofEveryKind(t, d, "-old")
	shims := d.shims()
	replace := func(program, version string, stop func()) {
		t.Helper()
		stop()
		if err := d.WaitForExit(t.Context()); err != nil {
			t.Fatal(err)
		}
		d.Muster = program
		d.start()
		c.settled()
		id := f.session.FrameworkID()
		f = subscribe(t, d, client.Protobuf, func(info *mesos.FrameworkInfo) { info.Id = id })
		var state struct {
			Muster string `json:"git_tag"`
		}
		if err := d.GetJSON(t.Context(), "/version", &state); err != nil || !strings.HasSuffix(state.Muster, version) {
			t.Errorf("version %q, %v, want %q", state.Muster, err, version)
		}
		reconciles(t, f, slices.Sorted(maps.Keys(pids))...)
		for id, pid := range pids {
			if got := int(f.status(id).GetContainerStatus().GetExecutorPid()); got != pid || syscall.Kill(pid, 0) != nil {
				t.Errorf("the PID of %s changed from %d to %d", id, pid, got)
			}
		}
		for id, pid := range shims {
			if d.shims()[id] != pid {
				t.Errorf("the shim of %s is no longer PID %d: %v", id, pid, d.shims())
			}
		}
	}
	// The Died call checks that the daemon has exited.
	replace(otherMuster(t), otherVersion, func() { _ = d.Signal(syscall.SIGTERM) })
	more, _ := f.ofEveryKind(t, d, "-other")
	maps.Copy(pids, more)
	shims = d.shims()
	await(t, "a message through the other daemon", func() bool {
		_ = f.send(f.status("custom-old").GetAgentId(), "e-old", "hello") // retried until the executor has resubscribed
		return f.receivedMessage("hello")
	})
	replace(binary, "", d.Kill)

	for _, suffix := range []string{"-old", "-other"} {
		parent := f.status("parent" + suffix).GetContainerStatus().GetContainerId().GetValue()
		if suffix == "-old" && !strings.Contains(nested, parent) {
			t.Errorf("%s has the wrong parent: %s", nested, parent)
		}
		call := fmt.Sprintf(`{"type":"%%s","%%s":{"container_id":{"value":"child","parent":{"value":"%s"}}}}`, parent)
		for _, kind := range []string{"KILL_CONTAINER", "WAIT_CONTAINER"} {
			if code, text := post(t, "http://"+d.AgentAPI()+"/api/v1", "", fmt.Sprintf(call, kind, strings.ToLower(kind))); code != 200 {
				t.Errorf("%s: %d %s", kind, code, text)
			}
		}
		for _, id := range []string{"plain", "in-pod", "parent"} {
			f.kill(id + suffix)
			f.in(mesos.TaskState_TASK_KILLED, id+suffix)
		}
		// This task is killed together with its task group, so it needs no KILL call of its own.
		f.in(mesos.TaskState_TASK_KILLED, "beside"+suffix)
		await(t, "the executor to finish its task", func() bool {
			_ = f.send(f.status("custom"+suffix).GetAgentId(), "e"+suffix, "finish custom"+suffix)
			return f.status("custom"+suffix).GetState() == mesos.TaskState_TASK_FINISHED
		})
	}
	f.launchOne("next", "true")
	f.in(mesos.TaskState_TASK_FINISHED, "next")
}

// kill kills a task without a grace period.
func (f *framework) kill(id string) {
	f.t.Helper()
	policy := &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: proto.Int64(0)}}
	err := f.session.Call(f.t.Context(), &scheduler.Call{Type: scheduler.Call_KILL.Enum(), Kill: &scheduler.Call_Kill{
		TaskId: &mesos.TaskID{Value: &id}, KillPolicy: policy}})
	if err != nil {
		f.t.Fatal(err)
	}
}
