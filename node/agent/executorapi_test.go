package agent

import (
	"errors"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	executorv1 "muster/offers/mesos/executor"
)

// While the framework is disconnected, its executor must not be able to fill the agent's disk or memory with status
// updates. A terminal update is still accepted.
func TestUnacknowledgedUpdatesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		p := r.executor("e").subscribe(nil)
		r.leader.PauseAcks(true)
		taken := 0
		for ; taken < 1000; taken++ {
			s := statusOf("t1", runs)
			s.Data = make([]byte, 1<<20)
			call := proto.CloneOf(p.call)
			call.Type, call.Update = executorv1.Call_UPDATE.Enum(), &executorv1.Call_Update{Status: s}
			if err := r.agent.Call(t.Context(), "", call); errors.Is(err, ErrTooManyUpdates) {
				break
			}
		}
		if taken > 10 {
			t.Errorf("the agent accepted %d updates of 1 MB, want at most 10", taken)
		}
		p.sendStatus("t1", finished)
		r.leader.PauseAcks(false)
		r.settle()
		if last := r.last("t1").GetState(); last != finished {
			t.Errorf("last reported state = %v, want TASK_FINISHED", last)
		}
		p.exit(isolate.Exit{})
	})
}

// After reconnecting, an executor resends the updates whose acknowledgement it missed.
func TestResentExecutorUpdatesAreNotForwarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil).ready()
		defer r.end()
		r.runOn(frameworkInfo(), true, of(executorInfo("e"), command("t1")))
		p := r.executor("e").subscribe(nil)
		a := p.sendStatus("t1", runs)
		b := p.sendStatus("t1", runs)
		p.sendStatus("t1", runs)
		p.subscribe(&executorv1.Call_Subscribe{UnacknowledgedUpdates: []*executorv1.Call_Update{{Status: a}, {Status: b}}})
		if n := len(r.leader.Updates("t1")); n != 3 {
			t.Errorf("the framework received %d updates, want 3", n)
		}
		p.wantReceived("SUBSCRIBED", "ACKNOWLEDGED t1", "ACKNOWLEDGED t1")
	})
}
