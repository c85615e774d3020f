package metronome

import (
	"testing"

	"muster/node/frameworks/jobs"
)

func TestJobIsWaitingUntilARunHasATask(t *testing.T) {
	v := jobs.View{Job: &jobs.Job{ID: "report"}, Runs: make([]jobs.Run, 2)}
	if !summaryOf(v).Waiting {
		t.Error("a job with only queued runs is not waiting")
	}

	v.Runs[1].Items.Running = 1
	if summaryOf(v).Waiting {
		t.Error("a job with a running task is waiting")
	}
}
