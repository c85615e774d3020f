package gateway

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/isolate/isolatetest/cputime"
	"muster/node/link"
)

// pendings returns the tasks that were reported to a new leader, by framework.
func (r *rig) pendings() map[string][]string {
	r.t.Helper()
	synctest.Wait()
	out := map[string][]string{}
	seen := false
	for _, m := range r.up.take() {
		switch {
		case m.GetSubscribe() != nil && seen:
			r.t.Fatal("the gateway sent a subscription after the pending tasks, want subscriptions first")
		case m.GetPending() != nil:
			seen = true
			f := m.GetPending().GetFrameworkId().GetValue()
			for _, task := range m.GetPending().GetTasks() {
				out[f] = append(out[f], task.GetTaskId().GetValue())
			}
			slices.Sort(out[f])
		}
	}
	return out
}

func TestTasksWithoutStatusAreReportedToNewLeader(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		s := r.session("F1", "a")
		r.done(acceptCall("F1", []string{"O1"}, []string{"heard", "unheard"}), 202)
		r.done(acceptCall("F1", []string{"O1"}, []string{"refused"}), 400)
		r.event(s.ID, updateEvent("heard"))
		synctest.Sleep(time.Hour)
		unanswered := r.call(acceptCall("F1", []string{"O3"}, []string{"unanswered"}))
		synctest.Wait()
		r.Disconnected()
		if a := <-unanswered; !errors.Is(a.err, ErrLeaderLost) {
			t.Fatalf("the call returned %+v, want ErrLeaderLost", a)
		}
		r.up.take()
		r.Connected(2)
		if got := fmt.Sprint(r.pendings()); got != "map[F1:[unanswered unheard]]" {
			t.Fatalf("reported pending tasks %s, want \"unanswered\" and \"unheard\" of framework F1", got)
		}
		r.event(s.ID, updateEvent("unheard"), updateEvent("unanswered"))
		r.Disconnected()
		r.Connected(3)
		if got := r.pendings(); len(got) != 0 {
			t.Fatalf("pending tasks %v were reported to the leader again, want none", got)
		}
	})
}

func TestRejectedCallKeepsOtherCallsTasks(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		r.session("F1", "a")
		r.done(acceptCall("F1", []string{"O1"}, []string{"t"}), 202)
		r.done(acceptCall("F1", []string{"O9"}, []string{"t"}), 400) // a call from another client with another stream
		r.Disconnected()
		r.Connected(2)
		if got := fmt.Sprint(r.pendings()); got != "map[F1:[t]]" {
			t.Fatalf("reported pending tasks %s, want only task \"t\" of framework F1", got)
		}
	})
}

func TestTasksOfUnknownOperationAreNotTracked(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		r.session("F1", "a")
		call := acceptCall("F1", []string{"O1"}, []string{"t"})
		call.Accept.Operations[0].Type = nil // an operation type from a later version is decoded as nil
		r.done(call, 202)
		r.Disconnected()
		r.Connected(2)
		if got := r.pendings(); len(got) != 0 {
			t.Fatalf("tasks %v of an unknown operation were reported as pending, want none because they never get a "+
				"status update", got)
		}
	})
}

func TestReplyIsAppliedAfterClientDisconnects(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		r.session("F1", "a")
		ctx, cancel := context.WithCancel(t.Context())
		left := make(chan error, 1)
		go func() {
			_, err := r.Call(ctx, "", nil, acceptCall("F1", []string{"O1"}, []string{"t"}))
			left <- err
		}()
		id := r.one().GetCall().GetCallId()
		cancel()
		<-left
		r.reply(id, 400, "no")
		r.Disconnected()
		r.Connected(2)
		if got := r.pendings(); len(got) != 0 {
			t.Fatalf("rejected tasks %v were reported as pending, want none", got)
		}
	})
}

func TestTasksOfRemoteStreamExpire(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		r.done(acceptCall("F9", []string{"O1"}, []string{"old"}), 202)
		synctest.Sleep(pendingFor + time.Second)
		r.done(acceptCall("F9", []string{"O1"}, []string{"young"}), 202)
		r.Disconnected()
		synctest.Sleep(time.Hour) // pending tasks do not expire while there is no leader
		r.Connected(2)
		if got := fmt.Sprint(r.pendings()); got != "map[F9:[young]]" {
			t.Fatalf("reported pending tasks %s, want only task \"young\" of framework F9", got)
		}
	})
}

// TestTasksConfirmedElsewhereAreNotReported checks that terminated tasks are not reported to a new leader as pending.
// The tasks were launched through this gateway, but the framework received their statuses through another one.
func TestTasksConfirmedElsewhereAreNotReported(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.Connected(1)
		r.done(acceptCall("F1", []string{"O1"}, []string{"ended"}), 202)
		r.session("F1", "a")
		synctest.Sleep(time.Hour)
		r.Disconnected()
		r.up.take()
		r.Connected(2)
		if got := r.pendings(); len(got) != 0 {
			t.Fatalf("already confirmed tasks %v were reported as pending, want none because the next leader would "+
				"mark them lost", got)
		}
	})
}

// TestTasksBeyondLimitDoNotBlockGateway launches more tasks than the gateway can track. The gateway must not scan all
// tracked tasks for each additional task, which would block its clients for 45 seconds per 10,000 tasks.
func TestTasksBeyondLimitDoNotBlockGateway(t *testing.T) {
	g := New(&uplink{}, func(link.Position) {}, nil)
	var took time.Duration
	for i := range pendingMax/10_000 + 1 {
		var tasks []string
		for j := range 10_000 {
			tasks = append(tasks, fmt.Sprint(i, "/", j))
		}
		took += cputime.Of(func() { g.trackTasks(uint64(i), &inflight{call: acceptCall("F1", nil, tasks)}) })
	}
	if took > 10*time.Second || len(g.pending) != pendingMax {
		t.Errorf("tracking the tasks took %v and stored %d of them, want at most 10s and %d tasks",
			took, len(g.pending), pendingMax)
	}
}
