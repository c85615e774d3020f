package jobs

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func scheduled(cron, run, more string) string {
	return jobJSON("a", run) + `|{"id":"s","cron":"` + cron + `"` + more + `}`
}

var (
	nightly  = scheduled("30 2 * * *", "", "") // the simulated clock starts at 12:00
	minutely = scheduled("* * * * *", "", "")
)

func TestScheduledJobRunsOncePerDueTime(t *testing.T) {
	w := newWorld(t, nightly)
	w.pass(14 * time.Hour)
	w.expect("a", counts{})
	w.pass(time.Hour)
	w.expect("a", counts{runs: 1, tasks: 1})
	w.failOver()
	w.expect("a", counts{runs: 1, tasks: 1})
	w.end("a", finished)
	w.pass(24 * time.Hour)
	w.end("a", failed)
	w.expect("a", counts{succeeded: 1, failed: 1})
}

func TestMissedRunStartsOnlyWithinItsDeadline(t *testing.T) {
	for _, c := range []struct {
		outage        time.Duration
		runs, skipped int
	}{
		{14*time.Hour + 40*time.Minute, 1, 0}, // 10 minutes late, with a deadline of 15 minutes
		{15 * time.Hour, 0, 1},
		{62*time.Hour + 35*time.Minute, 1, 2},
	} {
		w := newWorld(t, nightly)
		w.now = w.now.Add(c.outage)
		w.failOver()
		w.expect("a", counts{runs: c.runs, tasks: c.runs})
		if got := w.view("a").History.Skipped; got != c.skipped {
			t.Errorf("after an outage of %v: %d runs were skipped, want %d", c.outage, got, c.skipped)
		}
		if got := w.s.LastResults()[0].Skips; got.Since.IsZero() != (c.runs > 0) {
			t.Errorf("after an outage of %v and %d runs: the current skips are %+v", c.outage, c.runs, got)
		}
	}
}

func TestScheduleFollowsACorrectedClock(t *testing.T) {
	for _, step := range []time.Duration{-12 * time.Hour, 8 * 365 * 24 * time.Hour} {
		w := newWorld(t, scheduled("* * * * *", "", `,"startingDeadlineSeconds":9999999999`))
		w.pass(30 * time.Second)
		w.stepClock(step)
		w.end("a", finished)
		before := len(w.launched)
		if next := w.view("a").Next[0]; next.Sub(w.now) != 30*time.Second || before > 1 {
			t.Errorf("clock step of %v: launched %d tasks, next run at %v; want at most 1 and a run 30s after %v",
				step, before, next, w.now)
		}
		if w.pass(time.Minute); len(w.launched) != before+1 {
			t.Errorf("clock step of %v: launched %d tasks in the next minute, want 1", step, len(w.launched)-before)
		}
	}
}

func TestSmallBackwardStepRepeatsNoRun(t *testing.T) {
	w := newWorld(t, nightly)
	w.pass(15 * time.Hour)
	w.end("a", finished)
	w.stepClock(-time.Hour)
	w.replace(strings.Replace(nightly, `"id":"s"`, `"id":"renamed"`, 1))
	w.pass(time.Hour)
	w.expect("a", counts{succeeded: 1})
}

func TestLeaderWithoutTheTimeRepeatsNoRun(t *testing.T) {
	w := newWorld(t, nightly)
	w.pass(14*time.Hour + 35*time.Minute)
	w.end("a", finished)
	right := w.now
	w.now = time.Unix(0, 0)
	w.failOver()
	w.now = right.Add(time.Minute) // the run of 2:30 is still within its starting deadline
	w.failOver()
	w.expect("a", counts{succeeded: 1})
	if skipped := w.view("a").History.Skipped; skipped != 0 {
		t.Errorf("%d runs were counted as skipped, want 0", skipped)
	}
}

func TestClockStepDoesNotChangeTheDurationsOfARun(t *testing.T) {
	for _, step := range []time.Duration{-12 * time.Hour, 12 * time.Hour} {
		w := newWorld(t, jobJSON("a", `"maxRunTimeSeconds":60,`+onFailure))
		w.start("a")
		w.end("a", failed)
		w.stepClock(step)
		w.pass(59 * time.Second)
		w.expect("a", counts{runs: 1, tasks: 1})
		w.pass(time.Second)
		w.expect("a", counts{failed: 1})
	}
}

func TestForbiddenRunsAreCountedAndReported(t *testing.T) {
	w := newWorld(t, minutely)
	w.pass(3 * time.Minute)
	w.expect("a", counts{runs: 3, tasks: 3})

	w = newWorld(t, scheduled("* * * * *", "", `,"concurrencyPolicy":"FORBID"`))
	w.pass(3 * time.Minute)
	w.failOver()
	w.expect("a", counts{runs: 1, tasks: 1})
	v := w.view("a")
	if h := v.History; h.Skipped != 2 || !h.LastSkip.Equal(w.now) || !strings.Contains(h.SkipReason, v.Runs[0].ID) {
		t.Errorf("got history %+v, want 2 skipped runs and a reason that names the active run", h)
	}
	skip := Event{Kind: RunsSkipped, Job: "a", Count: 1, Reason: v.History.SkipReason}
	if !slices.Equal(w.events, []Event{skip, skip}) {
		t.Errorf("got events %+v, want two events for skipped runs", w.events)
	}

	if got := w.s.LastResults()[0].Skips; got.Blocker != v.Runs[0].ID || !got.Since.Equal(w.now.Add(-time.Minute)) {
		t.Errorf("got the current skips %+v, want the active run and the first skipped time", got)
	}
	w.end("a", finished)
	if got := w.s.LastResults()[0].Skips; got != (Skips{}) {
		t.Errorf("got the current skips %+v after the run has finished", got)
	}
}

func TestMaxRunTimeStopsAHungRun(t *testing.T) {
	w := newWorld(t, scheduled("* * * * *", `"maxRunTimeSeconds":20,`+onFailure, `,"concurrencyPolicy":"FORBID"`))
	w.pass(79 * time.Second)
	w.failOver()
	w.expect("a", counts{runs: 1, tasks: 1})
	w.pass(time.Second)
	w.expect("a", counts{failed: 1})
	w.expectMessage("a", "exceeded the maximum run time of 20s")
	if !slices.Equal(w.killed, w.running) {
		t.Errorf("killed %q, want %q", w.killed, w.running)
	}
	w.pass(time.Minute) // the task has not exited yet
	w.expect("a", counts{failed: 1})
	w.end("a", killed)
	w.pass(40 * time.Second)
	w.expect("a", counts{runs: 1, tasks: 1, failed: 1})
}

func TestHugeDurationsDoNotOverflow(t *testing.T) {
	run := `"maxRunTimeSeconds":1e300,"maxLaunchDelay":1e19,` +
		`"restart":{"policy":"ON_FAILURE","activeDeadlineSeconds":1e10}`
	w := newWorld(t, scheduled("30 2 * * *", run, `,"startingDeadlineSeconds":9999999999`))
	w.pass(15 * time.Hour)
	w.end("a", failed)
	w.pass(time.Hour)
	w.expect("a", counts{runs: 1, tasks: 1})
}

func TestRunWithoutASuitableNodeFailsWithTheReason(t *testing.T) {
	w := newWorld(t, scheduled("30 2 * * *", `"gpus":1`, ""))
	w.pass(14*time.Hour + 31*time.Minute)
	if r := w.view("a").Runs[0]; !strings.Contains(r.Message, "gpus") {
		t.Errorf("the waiting run has the message %q, want it to mention gpus", r.Message)
	}
	w.pass(15 * time.Minute)
	w.expect("a", counts{failed: 1})
	w.expectMessage("a", "starting deadline: waiting for a suitable node; a: gpus")
}

func TestScheduleInThePastIsRejected(t *testing.T) {
	once := scheduled("0 13 1 1 * 2026", "", "")
	w := newWorld(t, once)
	w.pass(2 * time.Hour)
	w.replace(once) // an unchanged schedule is accepted, so that the same file can be applied again
	j, schedules := w.parse(scheduled("0 0 1 1 * 2020", "", ""))
	expectInvalid(t, w.s.Replace(w.now, j, schedules), "/schedules(0)/cron")
}
