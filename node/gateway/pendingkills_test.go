package gateway

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

func killCall(task string) *scheduler.Call {
	c := callOf("F1", scheduler.Call_KILL)
	c.Kill = &scheduler.Call_Kill{TaskId: &mesos.TaskID{Value: &task}}
	return c
}

func shutdownCall(executor string) *scheduler.Call {
	c := callOf("F1", scheduler.Call_SHUTDOWN)
	c.Shutdown = &scheduler.Call_Shutdown{ExecutorId: &mesos.ExecutorID{Value: &executor}, AgentId: &mesos.AgentID{Value: new("A1")}}
	return c
}

func TestKillsAreReplayedUntilTaskTerminates(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		s := r.session("F1", "a")
		printed := func(term uint64, want ...string) {
			t.Helper()
			r.Disconnected()
			r.Connected(term)
			got := []string{}
			if first := r.up.take(); first[0].GetSubscribe() == nil || len(first) > 1+maxReplaysInFlight {
				t.Errorf("the first messages to the leader are %v, want a SUBSCRIBE followed by at most %d calls",
					first, maxReplaysInFlight)
			} else {
				for sent := first[1:]; len(sent) > 0; sent = append(sent[1:], r.up.take()...) {
					c := sent[0].GetCall()
					got = append(got, c.GetCall().GetKill().GetTaskId().GetValue()+c.GetCall().GetShutdown().GetExecutorId().GetValue())
					r.reply(c.GetCallId(), 202, "")
				}
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("leader %d received kills for %v, want %v", term, got, want)
			}
		}
		status := func(task string, state mesos.TaskState) {
			r.event(s.ID, &scheduler.Event{Type: scheduler.Event_UPDATE.Enum(), Update: &scheduler.Event_Update{
				Status: &mesos.TaskStatus{TaskId: &mesos.TaskID{Value: &task}, State: &state}}})
		}
		status("over", mesos.TaskState_TASK_FINISHED)
		for _, c := range []*scheduler.Call{killCall("t1"), killCall("t2"), killCall("over"), shutdownCall("e1"), shutdownCall("e2")} {
			r.done(c, 202)
		}
		r.done(killCall("refused"), 403)
		printed(1) // reconnecting to the same leader replays nothing
		printed(2, "e1", "e2", "t1", "t2")
		status("t1", mesos.TaskState_TASK_RUNNING)
		status("t2", mesos.TaskState_TASK_KILLING)
		r.event(s.ID, &scheduler.Event{Type: scheduler.Event_FAILURE.Enum(), Failure: &scheduler.Event_Failure{
			ExecutorId: &mesos.ExecutorID{Value: new("e1")}, AgentId: &mesos.AgentID{Value: new("A1")}}})
		printed(3, "e2", "t1")
		synctest.Sleep(pendingFor + 1)
		printed(4, "t1")
		status("t1", mesos.TaskState_TASK_KILLED)
		printed(5)
		again := callOf("F1", scheduler.Call_ACCEPT)
		again.Accept = &scheduler.Call_Accept{Operations: []*mesos.Offer_Operation{{
			Type: mesos.Offer_Operation_LAUNCH.Enum(), Launch: &mesos.Offer_Operation_Launch{TaskInfos: []*mesos.TaskInfo{
				{TaskId: &mesos.TaskID{Value: new("t2")}, AgentId: &mesos.AgentID{Value: new("A1")}},
				{TaskId: &mesos.TaskID{Value: new("t3")}, AgentId: &mesos.AgentID{Value: new("A1")},
					Executor: &mesos.ExecutorInfo{ExecutorId: &mesos.ExecutorID{Value: new("e3")}}},
			}},
		}}}
		for _, c := range []*scheduler.Call{killCall("t2"), killCall("t3"), shutdownCall("e3"), again, killCall("t3")} {
			r.done(c, 202) // one call covers both the original task t3 and its relaunch
		}
		status("t2", mesos.TaskState_TASK_RUNNING)
		status("t3", mesos.TaskState_TASK_RUNNING)
		printed(6, "t3")
		status("t3", mesos.TaskState_TASK_KILLED)
		many := []string{}
		for i := range 3 * maxReplaysInFlight {
			many = append(many, fmt.Sprintf("many%03d", i))
			r.done(killCall(many[i]), 202)
		}
		printed(7, many...)
	})
}
