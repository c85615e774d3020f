package agent

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
)

func (r *offlineRig) expectRestart(task string, wait, want bool, wantErr error) {
	r.t.Helper()
	got, err := r.agent.RestartTask(r.t.Context(), frameworkInfo().GetId().GetValue(), task, wait)
	if got != want || !errors.Is(err, wantErr) {
		r.t.Fatalf("RestartTask(%s) = %v, %v; want %v, %v", task, got, err, want, wantErr)
	}
}

func TestRequestedRestartIsReportedToTheNextLeader(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.ignoreTerm.Store(true)
		info := labeled(command("t1"), tasklabel.OfflineRestart, tasklabel.RestartOnFailure)
		info.KillPolicy = &mesos.KillPolicy{GracePeriod: &mesos.DurationInfo{Nanoseconds: new(int64(time.Minute))}}
		r.launch(frameworkInfo(), info)
		r.cutOff()
		for range 3 {
			began := time.Now()
			r.expectRestart("t1", false, false, nil)
			r.expectRestart("t1", true, true, nil) // joins the restart in progress
			if took := time.Since(began); took != time.Minute+minRestartDelay {
				t.Errorf("the restart took %v, want the grace period and no backoff", took)
			}
			r.wantRunning(1)
		}
		r.connect()
		r.wantStates("t1", tSTARTING, tRUNNING, tRUNNING)
		r.wantRestarts("t1", 3, "an operator requested a restart")
	})
}

func TestRequestedRestartLeavesOtherTasksRunning(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.launch(frameworkInfo(), command("plain"))
		r.cutOff()
		r.expectRestart("plain", true, false, ErrNotRestartable)
		r.expectRestart("elsewhere", true, false, ErrTaskNotRunning)
		synctest.Sleep(time.Minute)
		r.wantRunning(1)
	})
}

func TestRequestedRestartReportsAFailedStart(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.launch(frameworkInfo(), service("t1"))
		r.cutOff()
		r.broken.Store(true)
		r.expectRestart("t1", true, false, ErrRestartFailed)
		r.broken.Store(false)
		r.expectRestart("t1", true, true, nil)
	})
}

func TestRequestedRestartYieldsToALeader(t *testing.T) {
	withOfflineRig(t, func(t *testing.T, r *offlineRig) {
		r.launch(frameworkInfo(), service("t1"))
		r.cutOff()
		done := make(chan struct{})
		go func() {
			defer close(done)
			r.expectRestart("t1", true, false, nil)
		}()
		synctest.Sleep(minRestartDelay / 2)
		r.connect()
		<-done
		r.wantStates("t1", tSTARTING, tRUNNING, tKILLED)
		if r.last("t1").Healthy != nil {
			t.Error("the task is reported as unhealthy")
		}
	})
}
