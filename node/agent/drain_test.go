package agent

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/offers/mesos"
	"muster/offers/protocol"
)

const (
	goneByOperator = mesos.TaskState_TASK_GONE_BY_OPERATOR
	drainingReason = mesos.TaskStatus_REASON_AGENT_DRAINING
)

func (r *rig) drain(most time.Duration, gone bool) {
	r.t.Helper()
	config := &mesos.DrainConfig{MarkGone: new(gone)}
	if most > 0 {
		config.MaxGracePeriod = &mesos.DurationInfo{Nanoseconds: new(int64(most))}
	}
	r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_Drain{Drain: &protocol.Drain{Config: config}}})
	r.settle()
}

func TestDrainKillsAllTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.launch(frameworkInfo(mesos.FrameworkInfo_Capability_TASK_KILLING_STATE), command("t1"))
		r.drain(0, false)
		r.wantStates("t1", starting, runs, killing, wasKilled)
		for _, s := range r.leader.Statuses("t1")[2:] {
			if s.GetReason() != drainingReason {
				t.Errorf("status %s has reason %s, want %s", s.GetState(), s.GetReason(), drainingReason)
			}
		}
		if s := r.agent.State(); s.Drain != nil || len(s.Tasks) != 0 {
			t.Errorf("the agent's state is %+v, want the drain finished and no tasks", s)
		}
	})
}

func TestDrainWithMarkGoneReportsGoneByOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		aware := frameworkInfo(mesos.FrameworkInfo_Capability_TASK_KILLING_STATE, mesos.FrameworkInfo_Capability_PARTITION_AWARE)
		r.launch(aware, command("t1"))
		r.drain(0, true)
		r.wantStates("t1", starting, runs, killing, goneByOperator)
		if reason := r.last("t1").GetReason(); reason != drainingReason {
			t.Errorf("status reason = %s, want %s", reason, drainingReason)
		}
		r.launch(frameworkInfo(), command("t2"))
		r.drain(0, true)
		r.wantStates("t2", starting, runs, wasKilled) // the framework is not partition-aware
	})
}

func TestDrainLimitsGracePeriod(t *testing.T) {
	for _, c := range []struct {
		name  string
		of    *mesos.KillPolicy // the task's kill policy
		most  time.Duration     // the drain's maximum grace period; 0 for none
		after time.Duration     // when SIGKILL is sent
	}{
		{"neither", nil, 0, 3 * time.Second},
		{"only the task's grace period", policy(20 * time.Second), 0, 20 * time.Second},
		{"only the drain's limit", nil, 10 * time.Second, 10 * time.Second},
		{"task's grace period below the limit", policy(5 * time.Second), 10 * time.Second, 5 * time.Second},
		{"task's grace period above the limit", policy(20 * time.Second), 10 * time.Second, 10 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, ignoreTerm).ready()
				defer r.end()
				info := command("t1")
				info.KillPolicy = c.of
				r.launch(frameworkInfo(), info)
				r.drain(c.most, false)
				time.Sleep(c.after - time.Millisecond)
				r.settle()
				r.wantStates("t1", starting, runs)
				time.Sleep(2 * time.Millisecond)
				r.settle()
				r.wantStates("t1", starting, runs, wasKilled)
			})
		})
	}
}

func TestDrainingAgentRejectsTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, ignoreTerm).ready()
		defer r.end()
		r.launch(frameworkInfo(), command("t1"))
		r.drain(time.Minute, false)
		aware := frameworkInfo(mesos.FrameworkInfo_Capability_PARTITION_AWARE)
		r.launch(aware, command("t2"))
		r.wantStates("t2", mesos.TaskState_TASK_DROPPED)
		if s := r.last("t2"); s.GetReason() != drainingReason || s.GetMessage() != "Task was received while agent was already draining" {
			t.Errorf("the task was rejected with status %v, want a reason and message that say the agent is draining",
				s)
		}
		time.Sleep(time.Minute)
		r.settle()
		r.launch(aware, command("t3"))
		r.wantStates("t3", starting, runs)
	})
}

func TestDrainCompletesWithLastAcknowledgement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.launch(frameworkInfo(), command("t1"))
		r.leader.AutoAck = false
		r.drain(0, false)
		if s := r.agent.State(); s.Drain == nil || s.DrainStart.IsZero() || len(s.Tasks) != 1 {
			t.Errorf("the agent's state is %+v, want a drain in progress with one task", s)
		}
		r.leader.AutoAck = true
		time.Sleep(r.agent.cfg.RetryMin)
		r.settle()
		if s := r.agent.State(); s.Drain != nil || len(s.Tasks) != 0 {
			t.Errorf("the agent's state is %+v, want the drain finished and no tasks", s)
		}
	})
}

func TestDrainingSurvivesTheDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, ignoreTerm).ready()
		defer func() { r.end() }()
		aware := frameworkInfo(mesos.FrameworkInfo_Capability_PARTITION_AWARE)
		r.launch(aware, command("t1"))
		r.drain(time.Minute, true)
		began := r.agent.State().DrainStart
		time.Sleep(20 * time.Second)
		r.kill()
		r.ready()
		if s := r.agent.State(); !s.Drain.GetMarkGone() || !s.DrainStart.Equal(began) {
			t.Errorf("the agent's state after a restart is %+v, want the same drain still in progress", s)
		}
		r.launch(aware, command("t2"))
		r.wantStates("t2", mesos.TaskState_TASK_DROPPED)
		r.drain(time.Minute, true) // the leader repeats the drain after registration
		time.Sleep(40*time.Second - time.Millisecond)
		r.settle()
		r.wantStates("t1", starting, runs)
		time.Sleep(2 * time.Millisecond)
		r.settle()
		r.wantStates("t1", starting, runs, goneByOperator)
	})
}

func TestDrainOfEmptyAgentHasNoEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.drain(0, false)
		if s := r.agent.State(); s.Drain != nil {
			t.Errorf("an agent without tasks has state %+v, want no drain in progress", s)
		}
		r.launch(frameworkInfo(), command("t1"))
		r.wantStates("t1", starting, runs)
	})
}

func TestDrainCapsShutdownDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		for _, id := range []string{"running", "stopping"} {
			info := command(id)
			info.KillPolicy = policy(time.Second)
			info.KillPolicy.ShutdownDelay = &mesos.DurationInfo{Nanoseconds: new(int64(time.Hour))}
			r.launch(frameworkInfo(), info)
		}
		r.killTask("stopping", nil)
		r.drain(3*time.Second, false)
		r.wantStates("running", starting, runs)
		time.Sleep(4 * time.Second)
		r.settle()
		r.wantStates("running", starting, runs, wasKilled)
		r.wantStates("stopping", starting, runs, wasKilled)
	})
}

func TestGoneAgentCapsShutdownDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		for _, id := range []string{"running", "stopping"} {
			info := command(id)
			info.KillPolicy = policy(time.Second)
			info.KillPolicy.ShutdownDelay = &mesos.DurationInfo{Nanoseconds: new(int64(time.Hour))}
			r.launch(frameworkInfo(), info)
		}
		r.killTask("stopping", nil)
		r.agent.MarkGone("maintenance")
		time.Sleep(time.Minute)
		r.settle()
		remaining := make(chan int)
		r.agent.loop.Post(func() { remaining <- len(r.agent.work.Tasks) })
		if n := <-remaining; n > 0 {
			t.Errorf("%d tasks remain on the agent", n)
		}
	})
}
