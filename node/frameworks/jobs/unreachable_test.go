package jobs

import (
	"slices"
	"strings"
	"testing"
	"time"

	"muster/offers/mesos"
)

// cutOffForbiddenRun returns a world in which a run's task is on the unreachable agent a, and b has been free for
// several due times and a failover.
func cutOffForbiddenRun(t *testing.T, fields string) (w *world, task string) {
	w = newWorld(t, scheduled("* * * * *", fields, `,"concurrencyPolicy":"FORBID"`))
	w.pass(time.Minute)
	task = w.partition()[0]
	w.agents = []string{"b"}
	w.failOver()
	w.pass(3 * time.Minute)
	return w, task
}

func TestUnreachableRunStaysActiveUnderForbid(t *testing.T) {
	for _, fields := range []string{"", onFailure, `"maxRunTimeSeconds":90`} {
		w, task := cutOffForbiddenRun(t, fields)
		w.expect("a", counts{runs: 1, tasks: 1})
		if len(w.launched) != 1 {
			t.Fatalf("%s: launched %d tasks, want 1", fields, len(w.launched))
		}
		if got := w.view("a").Runs[0].Message; !strings.Contains(got, "unreachable node a") {
			t.Errorf("%s: the run's message is %q", fields, got)
		}
		if got := w.s.LastResults()[0].Skips; got.Node != "a" {
			t.Errorf("%s: got %+v, want skips that name the node", fields, got)
		}

		ended := w.view("a").Runs[0].Created.Add(30 * time.Second)
		w.send(&mesos.TaskStatus{
			TaskId: &mesos.TaskID{Value: &task}, State: finished.Enum(), Timestamp: new(float64(ended.Unix())),
		})
		w.pass(time.Minute)
		w.expect("a", counts{runs: 1, tasks: 1, succeeded: 1})
		if got := w.view("a").History.LastSuccess; !got.Equal(ended) {
			t.Errorf("%s: the run ended at %v, want %v", fields, got, ended)
		}
	}
}

func TestForbiddenRunContinuesWhenItsNodeReturns(t *testing.T) {
	w, task := cutOffForbiddenRun(t, "")
	w.report(task, running)
	w.pass(time.Minute)
	w.expect("a", counts{runs: 1, tasks: 1})
	if got := w.view("a").Runs[0].Message; got != "" || len(w.killed) > 0 {
		t.Errorf("got the message %q, and killed %q", got, w.killed)
	}
}

func TestTimeLimitAppliesWhenTheNodeReturns(t *testing.T) {
	w, task := cutOffForbiddenRun(t, `"maxRunTimeSeconds":90`)
	w.report(task, running)
	w.settle()
	w.expectMessage("a", "exceeded the maximum run time")
	if !slices.Contains(w.killed, task) {
		t.Errorf("killed %q, want %s", w.killed, task)
	}
}

func TestScheduleContinuesWhenTheNodeIsGone(t *testing.T) {
	for _, state := range []mesos.TaskState{mesos.TaskState_TASK_GONE_BY_OPERATOR, mesos.TaskState_TASK_UNKNOWN} {
		w, task := cutOffForbiddenRun(t, "")
		w.states[task] = state // only a poll reveals it
		w.pass(2 * time.Minute)
		w.expect("a", counts{runs: 1, tasks: 1, failed: 1})
	}
}

func TestStoppedRunBlocksUntilItsUnreachableTaskHasEnded(t *testing.T) {
	w, task := cutOffForbiddenRun(t, "")
	w.check(w.s.Stop(w.now, "a", w.view("a").Runs[0].ID))
	w.pass(3 * time.Minute)
	w.expect("a", counts{failed: 1})

	w.report(task, killed)
	w.pass(time.Minute)
	w.expect("a", counts{runs: 1, tasks: 1, failed: 1})
}

func TestAllowReleasesAnUnreachableRun(t *testing.T) {
	w, _ := cutOffForbiddenRun(t, "")
	w.replace(scheduled("0 0 * * *", "", ""))
	w.pass(time.Minute)
	w.expect("a", counts{failed: 1})
}
