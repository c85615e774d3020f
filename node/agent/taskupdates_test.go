package agent

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate"
	"muster/node/agent/agenttest"
	"muster/offers/mesos"
	"muster/offers/protocol"
)

func TestOneUpdateAtATimeInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.leader.AutoAck = false
		r.launch(frameworkInfo(), command("t1"))
		r.exit("t1", isolate.Exit{})
		r.wantStates("t1", starting)
		want := []mesos.TaskState{starting, runs, finished}
		for i := range want {
			us := r.leader.Updates("t1")
			r.wantStates("t1", want[:i+1]...)
			r.send(agenttest.Ack(us[0])) // an old acknowledgement changes nothing
			if i > 0 {
				r.settle()
				r.wantStates("t1", want[:i+1]...)
			}
			r.send(agenttest.Ack(us[len(us)-1]))
			r.settle()
		}
		if n := len(r.agent.State().Tasks); n != 0 {
			t.Errorf("the agent still has %d tasks, want 0", n)
		}
	})
}

func TestEveryUpdateCarriesLatestState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.leader.AutoAck = false
		r.launch(frameworkInfo(), command("t1"))
		r.exit("t1", isolate.Exit{Code: 1})
		time.Sleep(r.agent.cfg.RetryMin)
		r.settle()
		us := r.leader.Updates("t1")
		if u := us[len(us)-1]; u.GetStatus().GetState() != starting || u.GetLatestState() != failed {
			t.Errorf("the update has state %v and latest state %v, want STARTING and FAILED",
				u.GetStatus().GetState(), u.GetLatestState())
		}
	})
}

// A disconnected scheduler acknowledges nothing, so the retry interval grows. The leader must still learn immediately
// that the task has terminated, to free its resources.
func TestTerminalStateIsSentDespiteBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.leader.AutoAck = false
		r.launch(frameworkInfo(), command("t1"))
		time.Sleep(time.Hour)
		r.exit("t1", isolate.Exit{Code: 1})
		r.settle()
		us := r.leader.Updates("t1")
		if u := us[len(us)-1]; u.GetStatus().GetState() != starting || u.GetLatestState() != failed {
			t.Errorf("the update has state %v and latest state %v, want STARTING and FAILED",
				u.GetStatus().GetState(), u.GetLatestState())
		}
	})
}

func TestUnacknowledgedUpdateIsSentAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.leader.AutoAck = false
		r.launch(frameworkInfo(), command("t1"))
		var gaps []time.Duration
		last := time.Now()
		for n := len(r.leader.Updates("t1")); len(gaps) < 9; {
			time.Sleep(time.Second)
			r.settle()
			if now := len(r.leader.Updates("t1")); now > n {
				n = now
				gaps = append(gaps, time.Since(last))
				last = time.Now()
			}
		}
		want := []time.Duration{10, 20, 40, 80, 160, 320, 600, 600, 600}
		for i := range want {
			want[i] *= time.Second
		}
		if !slices.Equal(gaps, want) {
			t.Errorf("the update was resent at intervals %v, want %v", gaps, want)
		}
		n := len(r.leader.Updates("t1"))
		r.agent.Disconnected()
		time.Sleep(time.Hour)
		r.settle()
		if now := len(r.leader.Updates("t1")); now != n {
			t.Errorf("%d updates were sent without a link to the leader, want 0", now-n)
		}
		r.connect()
		if now := len(r.leader.Updates("t1")); now != n+1 {
			t.Errorf("%d updates were sent on the new link, want 1", now-n)
		}
		time.Sleep(10 * time.Second)
		r.settle()
		if now := len(r.leader.Updates("t1")); now != n+2 {
			t.Errorf("%d updates were sent in the first 10s of the new link, want 2", now-n)
		}
	})
}

// A framework that reconnects gets its pending updates immediately, not at the next retry.
func TestUpdatesAreResentWhenFrameworkReconnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.leader.AutoAck = false
		r.launch(frameworkInfo(), command("t1"))
		time.Sleep(time.Hour) // the next retry is now up to ten minutes away
		r.settle()
		n := len(r.leader.Updates("t1"))
		r.send(&protocol.MasterToAgent{Message: &protocol.MasterToAgent_UpdateFramework{UpdateFramework: &protocol.UpdateFramework{Framework: frameworkInfo()}}})
		r.settle()
		if now := len(r.leader.Updates("t1")); now != n+1 {
			t.Errorf("%d updates were resent after the framework reconnected, want 1", now-n)
		}
		time.Sleep(r.agent.cfg.RetryMin)
		r.settle()
		if now := len(r.leader.Updates("t1")); now != n+2 {
			t.Errorf("%d updates were sent within the retry interval, want 2", now-n)
		}
	})
}
