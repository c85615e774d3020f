package agent

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/offers/mesos"
)

// rigWithChecks returns a test fixture whose check commands exit with the current value of code. If code is negative,
// the commands hang.
func rigWithChecks(t *testing.T, code *atomic.Int32) *rig {
	return newRig(t, func(s isolate.Spec) isolatetest.Behavior {
		if c := code.Load(); s.Debug && c >= 0 {
			return isolatetest.Behavior{Exit: &isolate.Exit{Code: int(c)}}
		}
		return isolatetest.Behavior{}
	})
}

func withHealthCheck(id string, change func(*mesos.HealthCheck)) *mesos.TaskInfo {
	info := command(id)
	info.HealthCheck = &mesos.HealthCheck{
		Type: mesos.HealthCheck_COMMAND.Enum(), Command: &mesos.CommandInfo{Value: new("test")},
		DelaySeconds: proto.Float64(0), IntervalSeconds: proto.Float64(1), GracePeriodSeconds: proto.Float64(0),
	}
	if change != nil {
		change(info.HealthCheck)
	}
	return info
}

func withCheck(info *mesos.TaskInfo) *mesos.TaskInfo {
	info.Check = &mesos.CheckInfo{
		Type: mesos.CheckInfo_COMMAND.Enum(), Command: &mesos.CheckInfo_Command{Command: &mesos.CommandInfo{Value: new("test")}},
		DelaySeconds: proto.Float64(0), IntervalSeconds: proto.Float64(1), TimeoutSeconds: proto.Float64(2),
	}
	return info
}

// pass advances time by d, in steps that let the agent and the leader exchange messages.
func (r *rig) pass(d time.Duration) {
	r.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(min(500*time.Millisecond, time.Until(end)))
		r.settle()
	}
}

// statusSummaries returns the state, reason, health and check exit code of each status that the leader received for a
// task.
func (r *rig) statusSummaries(task string) []string {
	var list []string
	for _, s := range r.leader.Statuses(task) {
		line := strings.TrimPrefix(s.GetState().String(), "TASK_")
		switch s.GetReason() {
		case mesos.TaskStatus_REASON_TASK_HEALTH_CHECK_STATUS_UPDATED:
			line += " health"
		case mesos.TaskStatus_REASON_TASK_CHECK_STATUS_UPDATED:
			line += " check"
		}
		if s.Healthy != nil {
			line += map[bool]string{true: " +", false: " -"}[s.GetHealthy()]
		}
		if c := s.GetCheckStatus(); c != nil {
			line += " exit="
			if c.GetCommand().ExitCode != nil {
				line += fmt.Sprint(c.GetCommand().GetExitCode())
			}
		}
		list = append(list, line)
	}
	return list
}

func (r *rig) wantSeen(task string, want ...string) {
	r.t.Helper()
	if got := r.statusSummaries(task); !slices.Equal(got, want) {
		r.t.Errorf("updates of %s:\n%s\nwant\n%s", task, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// runningChecks returns the containers of the check commands that are running.
func (r *rig) runningChecks() (ids []isolate.ID) {
	for _, id := range r.driver.Running() {
		if strings.HasPrefix(string(id), "check-") {
			ids = append(ids, id)
		}
	}
	return ids
}

// A task with several health checks is healthy if all of them pass. With LeaveRunning, an unhealthy task is not killed.
func TestSeveralHealthChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var second atomic.Int32
		second.Store(4)
		r := newRig(t, func(s isolate.Spec) isolatetest.Behavior {
			if !s.Debug {
				return isolatetest.Behavior{}
			}
			code := 0
			if s.Command.GetValue() == "second" {
				code = int(second.Load())
			}
			return isolatetest.Behavior{Exit: &isolate.Exit{Code: code}}
		}).ready()
		defer r.end()
		r.launch(frameworkInfo(), withHealthCheck("t1", func(h *mesos.HealthCheck) {
			further := withHealthCheck("", nil).HealthCheck
			further.Command.Value, further.ConsecutiveFailures = new("second"), proto.Uint32(2)
			h.Further, h.LeaveRunning = []*mesos.HealthCheck{further}, new(true)
		}))
		r.pass(2500 * time.Millisecond)
		last := r.last("t1")
		labels := append(failures(3, true), &mesos.Label{Key: new("failures_by_check"), Value: new("0,3")})
		if last.GetHealthy() || last.GetState() != mesos.TaskState_TASK_RUNNING || fmt.Sprint(last.GetLabels().GetLabels()) != fmt.Sprint(labels) {
			t.Errorf("after one of two health checks failed 3 times, the status is %v; want running, unhealthy and "+
				"labels %v", last, labels)
		}
		second.Store(0)
		r.pass(time.Second)
		if last = r.last("t1"); !last.GetHealthy() || last.Labels != nil {
			t.Errorf("after both health checks passed, the status is %v; want healthy and no labels", last)
		}
	})
}

func failures(n int, fatal bool) []*mesos.Label {
	return []*mesos.Label{
		{Key: new("consecutive_failures"), Value: new(fmt.Sprint(n))}, {Key: new("kill_task"), Value: new(fmt.Sprint(fatal))},
	}
}

func TestUnhealthyTaskIsKilled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var code atomic.Int32
		r := rigWithChecks(t, &code).ready()
		defer r.end()
		r.launch(frameworkInfo(mesos.FrameworkInfo_Capability_TASK_KILLING_STATE), withHealthCheck("t1", nil))
		r.pass(3 * time.Second)
		r.wantSeen("t1", "STARTING", "RUNNING", "RUNNING health +")
		code.Store(4)
		r.pass(2 * time.Second)
		code.Store(0)
		r.pass(time.Second)
		r.wantSeen("t1", "STARTING", "RUNNING", "RUNNING health +", "RUNNING health -", "RUNNING health -", "RUNNING health +")
		code.Store(4)
		r.pass(4 * time.Second)
		want := []string{"RUNNING health -", "RUNNING health -", "RUNNING health -", "KILLING", "KILLED -"}
		if got := r.statusSummaries("t1"); len(got) != 11 || !slices.Equal(got[6:], want) {
			t.Errorf("got updates %v, want them to end with %v", got, want)
		}
		s := r.last("t1")
		if m := s.GetMessage(); s.Reason != nil || m != "Command terminated with signal SIGTERM; it was killed because its COMMAND health check failed 3 times in a row: command exited with status 4" {
			t.Errorf("the status has reason %v and message %q, want no reason and a message about the failed health "+
				"check", s.Reason, m)
		}
		if left, _ := r.driver.List(); len(left) != 0 {
			t.Errorf("containers were left behind: %v", left)
		}
	})
}

func TestUnhealthyTaskGetsKillGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var code atomic.Int32
		code.Store(1)
		r := newRig(t, func(s isolate.Spec) isolatetest.Behavior {
			if s.Debug {
				return isolatetest.Behavior{Exit: &isolate.Exit{Code: 1}}
			}
			return isolatetest.Behavior{IgnoreTerm: true}
		}).ready()
		defer r.end()
		info := withHealthCheck("t1", func(h *mesos.HealthCheck) { h.ConsecutiveFailures = proto.Uint32(1) })
		info.KillPolicy = policy(8 * time.Second)
		begun := time.Now()
		r.launch(frameworkInfo(), info)
		r.pass(7 * time.Second)
		// The task is not probed while it is being killed.
		r.wantSeen("t1", "STARTING", "RUNNING", "RUNNING health -")
		r.pass(2 * time.Second)
		r.wantSeen("t1", "STARTING", "RUNNING", "RUNNING health -", "KILLED -")
		if took := time.Duration((r.last("t1").GetTimestamp() - float64(begun.UnixNano())/1e9) * 1e9).Round(time.Second); took != 8*time.Second {
			t.Errorf("the task was killed after %v, want 8s", took)
		}
	})
}

func TestFailuresInGracePeriodAreNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var code atomic.Int32
		code.Store(1)
		r := rigWithChecks(t, &code).ready()
		defer r.end()
		r.launch(frameworkInfo(), withHealthCheck("t1", func(h *mesos.HealthCheck) { h.GracePeriodSeconds = proto.Float64(5) }))
		r.pass(5 * time.Second)
		r.wantSeen("t1", "STARTING", "RUNNING")
		r.pass(4 * time.Second)
		r.wantSeen("t1", "STARTING", "RUNNING", "RUNNING health -", "RUNNING health -", "RUNNING health -", "KILLED -")
	})
}

func TestGracePeriodReportsEachReasonOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var code atomic.Int32
		code.Store(7)
		r := rigWithChecks(t, &code).ready()
		defer r.end()
		r.launch(frameworkInfo(), withHealthCheck("t1", func(h *mesos.HealthCheck) {
			h.GracePeriodSeconds, h.LeaveRunning = proto.Float64(60), new(true)
		}))
		r.pass(5 * time.Second)
		r.wantSeen("t1", "STARTING", "RUNNING", "RUNNING health")
		const want = "COMMAND health check has not passed yet: command exited with status 7"
		if got := r.last("t1").GetMessage(); got != want {
			t.Errorf("message = %q, want %q", got, want)
		}
		code.Store(0)
		r.pass(2 * time.Second)
		r.wantSeen("t1", "STARTING", "RUNNING", "RUNNING health", "RUNNING health +")
		if got := r.last("t1").GetMessage(); got != "" {
			t.Errorf("the healthy task's status message is %q, want it empty", got)
		}
	})
}

func TestCheckResultsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var code atomic.Int32
		r := rigWithChecks(t, &code).ready()
		defer r.end()
		r.launch(frameworkInfo(), withCheck(withHealthCheck("t1", func(h *mesos.HealthCheck) { h.DelaySeconds = proto.Float64(20) })))
		r.pass(3 * time.Second)
		r.wantSeen("t1", "STARTING exit=", "RUNNING exit=", "RUNNING check exit=0")
		code.Store(7)
		r.pass(3 * time.Second)
		code.Store(-1) // the check hangs, and is killed after 2 s
		r.pass(6 * time.Second)
		if n := len(r.runningChecks()); n > 1 {
			t.Errorf("%d commands of one check are running concurrently, want at most 1", n)
		}
		code.Store(0)
		r.pass(12 * time.Second)
		r.killTask("t1", nil)
		r.wantSeen("t1", "STARTING exit=", "RUNNING exit=", "RUNNING check exit=0", "RUNNING check exit=7", "RUNNING check exit=",
			"RUNNING check exit=0", "RUNNING health + exit=0", "KILLED exit=")
		if left, _ := r.driver.List(); len(left) != 0 {
			t.Errorf("containers were left behind: %v", left)
		}
	})
}

func TestChecksResumeAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var code atomic.Int32
		r := rigWithChecks(t, &code).ready()
		r.launch(frameworkInfo(), withCheck(withHealthCheck("t1", func(h *mesos.HealthCheck) { h.GracePeriodSeconds = proto.Float64(1000) })))
		r.pass(3 * time.Second)
		before := []string{"STARTING exit=", "RUNNING exit=", "RUNNING health + exit=", "RUNNING check + exit=0"}
		if got := r.statusSummaries("t1"); !slices.Equal(got, before) {
			before[2], before[3] = "RUNNING check exit=0", "RUNNING health + exit=0"
			r.wantSeen("t1", before...)
		}
		code.Store(-1)
		r.pass(1500 * time.Millisecond) // a check is running when the daemon dies
		r.kill()
		code.Store(0)
		r.start(0)
		r.connect()
		defer r.end()
		r.pass(5 * time.Second)
		if ids := r.runningChecks(); len(ids) != 0 {
			t.Errorf("the previous agent's check commands are still running: %v", ids)
		}
		r.wantSeen("t1", before...) // the restart caused no new updates
		code.Store(3)
		r.pass(5 * time.Second)
		if s := r.last("t1"); s.GetState() != wasKilled || s.Healthy == nil || s.GetHealthy() {
			t.Errorf("the task has status %v, want it killed as unhealthy because its grace period ended when it "+
				"first became healthy", s)
		}
	})
}

func TestUnhealthyKillReasonSurvivesRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, func(s isolate.Spec) isolatetest.Behavior {
			if s.Debug {
				return isolatetest.Behavior{Exit: &isolate.Exit{Code: 1}}
			}
			return isolatetest.Behavior{IgnoreTerm: true}
		}).ready()
		info := withHealthCheck("t1", func(h *mesos.HealthCheck) { h.ConsecutiveFailures = proto.Uint32(1) })
		info.KillPolicy = policy(8 * time.Second)
		r.launch(frameworkInfo(), info)
		r.pass(2 * time.Second)
		r.kill()
		r.start(0)
		r.connect()
		defer r.end()
		r.pass(8 * time.Second)
		r.wantSeen("t1", "STARTING", "RUNNING", "RUNNING health -", "KILLED -")
		if m := r.last("t1").GetMessage(); !strings.Contains(m, "COMMAND health check failed once") {
			t.Errorf("status message = %q, want it to report the failed health check", m)
		}
	})
}

func TestFlappingCheckDoesNotAccumulateStatuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var runs atomic.Int32
		r := newRig(t, func(s isolate.Spec) isolatetest.Behavior {
			if s.Debug {
				return isolatetest.Behavior{Exit: &isolate.Exit{Code: int(runs.Add(1))}}
			}
			return isolatetest.Behavior{}
		}).ready()
		defer r.end()
		r.launch(frameworkInfo(), withCheck(command("t1")))
		r.pass(100 * time.Second)
		if n := len(r.statusSummaries("t1")); n < 90 {
			t.Errorf("got %d updates in 100 s, want at least 90", n)
		}
		if n := len(r.agent.State().Tasks[0].Task.GetStatuses()); n > 4 {
			t.Errorf("%d statuses are stored for one task, want at most 4", n)
		}
		r.leader.PauseAcks(true)
		r.pass(100 * time.Second)
		if n := len(r.agent.State().Tasks[0].Task.GetStatuses()); n > maxPendingCheckUpdates+4 {
			t.Errorf("%d statuses are stored for a task of a disconnected framework, want at most %d",
				n, maxPendingCheckUpdates+4)
		}
		r.leader.PauseAcks(false)
		r.pass(30 * time.Second)
		if got, want := r.last("t1").GetCheckStatus().GetCommand().GetExitCode(), runs.Load(); got < want-1 {
			t.Errorf("the reconnected framework received the result of check run %d, want the latest of %d runs",
				got, want)
		}
	})
}

func TestZeroMaxCompletionTimeIsUnlimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		info := command("t1")
		info.MaxCompletionTime = &mesos.DurationInfo{Nanoseconds: proto.Int64(0)}
		r.launch(frameworkInfo(), info)
		r.pass(time.Minute)
		r.wantStates("t1", starting, runs)
	})
}

func TestUnhealthyPodTaskKillsItsGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var code atomic.Int32
		r := rigWithChecks(t, &code).ready()
		defer r.end()
		r.group(frameworkInfo(), defaultExecutor("e"), withHealthCheck("t1", nil), command("t2"))
		r.pass(2 * time.Second)
		r.wantSeen("t1", "STARTING", "RUNNING", "RUNNING health +")
		code.Store(1)
		r.pass(5 * time.Second)
		r.wantSeen("t1", "STARTING", "RUNNING", "RUNNING health +", "RUNNING health -", "RUNNING health -", "RUNNING health -", "KILLED -")
		if s := r.last("t2"); s.GetState() != wasKilled {
			t.Errorf("the other task has status %v, want it killed", s)
		}
	})
}

// A frozen task cannot respond to checks. That must not count as a check failure.
func TestFrozenTaskDoesNotFailHealthChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var code atomic.Int32
		code.Store(-1) // the check hangs, as it would in a frozen container
		r := rigWithChecks(t, &code).ready()
		defer r.end()
		r.launch(frameworkInfo(), withHealthCheck("t", func(h *mesos.HealthCheck) {
			h.TimeoutSeconds, h.ConsecutiveFailures = proto.Float64(1), proto.Uint32(2)
		}))
		id := string(r.container("t"))
		r.agent.frozen.Set(id, true)
		r.pass(30 * time.Second)
		r.wantStates("t", starting, runs)
		r.agent.frozen.Set(id, false)
		r.pass(30 * time.Second)
		if s := r.last("t"); s.GetState() == mesos.TaskState_TASK_RUNNING {
			t.Errorf("the task has status %v, want it killed for failing its health checks after it was thawed", s)
		}
	})
}

func TestSecondCheckIsReportedInALabel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, func(s isolate.Spec) isolatetest.Behavior {
			if !s.Debug {
				return isolatetest.Behavior{}
			}
			return isolatetest.Behavior{Exit: &isolate.Exit{Code: len(s.Command.GetValue())}}
		}).ready()
		defer r.end()
		info := withCheck(command("t1"))
		info.Check.Second = proto.CloneOf(info.Check)
		info.Check.Second.Command.Command.Value = new("second")
		r.launch(frameworkInfo(), info)
		r.pass(2 * time.Second)
		s := r.last("t1")
		if s.GetCheckStatus().GetCommand().GetExitCode() != 4 || s.SecondCheck().GetCommand().GetExitCode() != 6 {
			t.Errorf("the task has status %v, want check exit codes 4 and 6", s)
		}
	})
}

func TestAgentRunsChecksForACustomExecutorOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var code atomic.Int32
		r := rigWithChecks(t, &code).ready()
		defer r.end()
		e, info := executorInfo("e"), withHealthCheck("t1", func(h *mesos.HealthCheck) { h.LeaveRunning = new(true) })
		info.AgentRunsChecks = new(true)
		r.runOn(frameworkInfo(), true, of(e, info))
		p := r.executor("e").subscribe(nil)
		if given := waitingEvents(p.events)[1].GetLaunch().GetTask(); given == nil || given.HealthCheck != nil {
			t.Errorf("the executor received task %v, want a task without a health check", given)
		}
		r.runOn(frameworkInfo(), false, of(e, withHealthCheck("t2", nil)))
		p.sendStatus("t1", runs)
		p.sendStatus("t2", runs)
		r.pass(2 * time.Second)
		p.sendStatus("t1", runs)
		code.Store(1)
		r.pass(time.Second)
		p.sendStatus("t1", finished)
		r.pass(3 * time.Second)
		r.wantSeen("t1", "RUNNING", "RUNNING health +", "RUNNING +", "RUNNING health -", "FINISHED")
		r.wantSeen("t2", "RUNNING")
	})
}
