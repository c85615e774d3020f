package gateway

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

func testLocalSession(t *testing.T, test func(*testing.T, *rig, *LocalSession)) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Connected(1)
		subscribed := make(chan *LocalSession)
		go func() {
			l, err := r.SubscribeLocal(t.Context(), subscribeCall("").Subscribe.FrameworkInfo)
			if err != nil {
				t.Error(err)
			}
			subscribed <- l
		}()
		r.event(r.one().GetSubscribe().GetSessionId(), subscribedEvent("F"))
		test(t, r, <-subscribed)
	})
}

func TestLocalCallIsRepeatedWhenThrottled(t *testing.T) {
	testLocalSession(t, func(t *testing.T, r *rig, l *LocalSession) {
		call, done := acceptCall("", []string{"o"}, []string{"t"}), make(chan error)
		go func() { done <- l.Call(t.Context(), call) }()
		sent := r.one().GetCall()
		if sent.Call.GetFrameworkId().GetValue() != "F" {
			t.Errorf("got %v, want the framework's ID", sent.Call)
		}

		r.reply(sent.GetCallId(), http.StatusTooManyRequests, "")
		time.Sleep(time.Second)
		r.reply(r.one().GetCall().GetCallId(), http.StatusAccepted, "")
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestIncompleteLocalCallIsNotSent(t *testing.T) {
	testLocalSession(t, func(t *testing.T, r *rig, l *LocalSession) {
		if l.Call(t.Context(), &scheduler.Call{Kill: &scheduler.Call_Kill{}}) == nil {
			t.Error("a KILL without a task ID succeeded")
		}
		r.none()
	})
}

func TestLocalAcknowledgementsWaitOncePerBatch(t *testing.T) {
	testLocalSession(t, func(t *testing.T, r *rig, l *LocalSession) {
		statuses, done := make([]*mesos.TaskStatus, ackBatch+10), make(chan error)
		for i := range statuses {
			statuses[i] = &mesos.TaskStatus{}
		}
		go func() { done <- l.Acknowledge(t.Context(), statuses) }()
		for _, want := range []int{ackBatch, 10} {
			synctest.Wait()
			sent := r.up.take()
			if len(sent) != want {
				t.Fatalf("%d calls were sent before a response, want %d", len(sent), want)
			}
			r.reply(sent[want-1].GetCall().GetCallId(), http.StatusAccepted, "")
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}
