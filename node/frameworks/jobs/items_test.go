package jobs

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/offers/mesos"
)

// itemOf returns the number of a launched task.
func (w *world) itemOf(task string) int { return w.s.tasks[task].tasks.byID[task].Number }

// work ends the running tasks once per second, until the job has no active run. It returns the seconds and the most
// tasks that ran at once.
func (w *world) work(fails func(item int) bool) (seconds, peak int) {
	for ; len(w.view("a").Runs) > 0 && seconds < 100; seconds++ {
		w.pass(time.Second)
		tasks := w.running
		w.running, peak = nil, max(peak, len(tasks))
		for _, task := range tasks {
			if fails(w.itemOf(task)) {
				w.report(task, failed)
			} else {
				w.report(task, finished)
			}
		}
		w.settle()
		w.failOver()
	}
	return seconds, peak
}

func (w *world) lastRun() *Run {
	v := w.view("a")
	return v.History.Last()
}

func TestBadItemsDelayOnlyThemselves(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"count":200,"parallelism":8,"restart":{"policy":"ON_FAILURE","attempts":3}`))
	first := w.start("a")
	seconds, peak := w.work(func(item int) bool { return item%20 == 7 })
	want := []int{7, 27, 47, 67, 87, 107, 127, 147, 167, 187}
	if got := w.lastRun().Items; seconds > 32 || peak != 8 || len(w.launched) != 220 || got.Succeeded != 190 ||
		!slices.Equal(got.Failed, want) {
		t.Fatalf("got %+v after %d s and %d launches, up to %d at once", got, seconds, len(w.launched), peak)
	}
	w.expectMessage("a", "failed items: 7, 27, 47")

	_, err := w.s.Retry(w.now, "a", first.ID)
	w.check(err)
	w.work(func(int) bool { return false })
	if r := w.lastRun(); r.Result != Success || len(r.Tasks) != 200 || len(w.launched) != 230 {
		t.Errorf("the retry ended as %s with %d tasks, after %d launches in all", r.Result, len(r.Tasks), len(w.launched))
	}
}

func TestRunStopsAfterTooManyFailedItems(t *testing.T) {
	for fields, want := range map[string]int{``: 10, `,"maxFailed":0`: 1, `,"maxFailed":2`: 3, `,"restart":{"attempts":1}`: 10} {
		w := newWorld(t, jobJSON("a", `"count":10,"parallelism":1`+fields))
		w.start("a")
		w.work(func(int) bool { return true })
		if got := w.lastRun().Items.Failed; len(got) != want || len(w.launched) != want {
			t.Errorf("%q: items %v failed in %d launches, want %d", fields, got, len(w.launched), want)
		}
	}
}

func TestLosingTheNodeUsesNoAttempt(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"restart":{"policy":"ON_FAILURE","attempts":1}`))
	w.start("a")
	for _, state := range []mesos.TaskState{unreachable, mesos.TaskState_TASK_GONE_BY_OPERATOR} {
		w.end("a", state)
		w.pass(time.Minute)
		w.expect("a", counts{runs: 1, tasks: 1})
	}
	w.end("a", failed)
	w.expect("a", counts{failed: 1})
}

func TestRetriesAvoidAnAgentOnWhichEverythingFails(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"count":10,"restart":{"policy":"ON_FAILURE","attempts":2}`))
	w.agents = nil
	w.start("a")
	w.sendOffers(offerOf(t, "good", 1))
	w.applyEffects()
	w.agents, w.running = []string{"broken"}, nil
	w.settle()
	w.end("a", failed)
	w.pass(time.Minute)
	if len(w.launched) != 10 {
		t.Errorf("launched on %v, want one attempt of each item", w.launchedOn())
	}
}

func TestRetryRejectsUnsuitableRuns(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"count":2`))
	id := w.start("a").ID
	expect := func(want string) {
		t.Helper()
		if _, err := w.s.Retry(w.now, "a", id); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	expect("wait until its tasks have ended")
	w.end("a", failed)
	w.replace(jobJSON("a", `"count":3`))
	expect("count is now 3")
	id = w.start("a").ID
	w.end("a", finished)
	expect("no failed items")
}

func TestFailingItemsAreReportedWhileTheRunIsActive(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"count":5,"restart":{"policy":"ON_FAILURE"}`))
	w.start("a")
	w.work(func(item int) bool { return item > 1 })
	if got := w.s.LastResults()[0].Failing; !strings.HasSuffix(got, ": 2-4") {
		t.Errorf("got %q, want the items 2-4", got)
	}
}

func TestItemFieldsAreValidated(t *testing.T) {
	for fields, want := range map[string]string{
		`"parallelism":-1`: "parallelism", `"maxFailed":-1`: "maxFailed", `"restart":{"attempts":-1}`: "attempts",
		`"restart":{"attempts":2}`: "ON_FAILURE", `"maxFailed":1,"restart":{"policy":"ON_FAILURE"}`: "restart.attempts",
		`"startTogether":true,"parallelism":1`: "startTogether",
	} {
		if _, err := ParseJob([]byte(jobJSON("a", fields))); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", fields, err, want)
		}
	}
}

func TestConstrainedRunsShareAQueue(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"count":2,"placement":{"constraints":[{"attribute":"hostname","operator":"UNIQUE"}]}`))
	w.agents = nil
	for range 5 {
		w.start("a")
	}
	queues := len(w.s.waiting.queues)
	w.offer("a")
	if w.applyEffects(); queues != 1 || len(w.launched) != 5 {
		t.Errorf("%d queues launched %d tasks on one offer, want 1 and 5", queues, len(w.launched))
	}
}

func TestRepeatedRetryStartsTheItemsOnce(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"count":2`))
	id := w.start("a").ID
	w.end("a", failed)
	first, err := w.s.Retry(w.now, "a", id)
	if second, again := w.s.Retry(w.now, "a", id); err != nil || again != nil || first.ID != second.ID {
		t.Errorf("got the runs %s (%v) and %s (%v)", first.ID, err, second.ID, again)
	}
}

func TestLostItemStaysFailedWhileItsReturnedTaskIsKilled(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"restart":{"policy":"ON_FAILURE","attempts":2}`))
	run := w.start("a")
	w.agents = nil // no replacement starts
	id := w.end("a", unreachable)[0]
	w.check(w.s.Stop(w.now, "a", run.ID))
	w.settle()
	w.report(id, mesos.TaskState_TASK_RUNNING)
	r := w.s.tasks[id]
	if task := r.tasks.byID[id]; !task.Lost || task.Killed.IsZero() {
		t.Fatalf("got %+v, want a task that is lost and killed", task)
	}
	if got := r.items().Failed; !slices.Equal(got, []int{0}) {
		t.Errorf("got the failed items %v, want [0]", got)
	}
}

func TestFailedItemStopsItsRunOnlyWithMaxFailed(t *testing.T) {
	for _, c := range []struct {
		fields     string
		succeeded  int
		unfinished string
	}{
		{"", 7, ""},
		{`,"maxFailed":0`, 1, "2-7"},
	} {
		w := newWorld(t, jobJSON("a", `"count":8,"parallelism":1`+c.fields))
		w.start("a")
		w.work(func(item int) bool { return item == 1 })

		got := w.lastRun()
		if got.Result != Failed || got.Items.Succeeded != c.succeeded || got.Items.Unfinished != c.unfinished {
			t.Errorf("%+v: got %s with %+v", c, got.Result, got.Items)
		}
		if strings.Contains(got.Message, "maxFailed is 0") != (c.unfinished != "") {
			t.Errorf("%+v: got the message %q", c, got.Message)
		}
	}
}
