package jobs

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"muster/offers/tenant"
)

const withDay = `"parameters":{"DAY":{"default":"today"}}`

// daily returns a job that has the parameter DAY, and reads the results of its parents.
func daily(id, fields string, parents ...string) string {
	var list []string
	for _, parent := range parents {
		list = append(list, fmt.Sprintf(`{"id":%q,"results":"part-*"}`, parent))
	}
	return jobJSON(id, withDay+fields+` / "dependencies":[`+strings.Join(list, ",")+`]`)
}

func (w *world) startDay(id, day string) Run {
	w.t.Helper()
	r, err := w.s.Start(w.now, id, map[string]string{"DAY": day})
	w.check(err)
	w.settle()
	return r
}

// finishDay lets the tasks of a job's active runs for a day succeed.
func (w *world) finishDay(id, day string) {
	for _, r := range w.view(id).Runs {
		for _, t := range r.Tasks {
			if r.Parameters["DAY"] == day {
				w.report(t.ID, finished)
			}
		}
	}
	w.settle()
}

// expectDays checks the days of a job's active runs, and that their inputs are from the same days.
func (w *world) expectDays(id string, want ...string) {
	w.t.Helper()
	var got []string
	for _, r := range w.view(id).Runs {
		got = append(got, r.Parameters["DAY"])
		for _, ref := range r.After {
			if past := w.s.finishedRun(ref); past == nil || past.Parameters["DAY"] != r.Parameters["DAY"] {
				w.t.Errorf("the run with %v is after %+v", r.Parameters, past)
			}
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		w.t.Errorf("%s runs for %v, want %v", id, got, want)
	}
}

func TestEachSuccessStartsTheDependentsWithItsParameters(t *testing.T) {
	w := newWorld(t, daily("a", ""), daily("b", "", "a"), dependent("plain", "a"))
	for _, day := range []string{"1", "2", "2"} {
		w.startDay("a", day)
	}
	w.finishDay("a", "2")
	w.failOver()
	w.expectDays("b", "2", "2")
	w.finishDay("a", "1")
	w.failOver()
	w.expectDays("b", "1", "2", "2")
	w.expect("plain", counts{runs: 3, tasks: 3})
}

func TestJoinMatchesRunsByTheirParameters(t *testing.T) {
	w := newWorld(t, daily("a", ""), daily("b", "", "a"), daily("c", "", "a"), daily("join", "", "b", "c"))
	for _, day := range []string{"1", "2"} {
		w.startDay("a", day)
		w.finishDay("a", day)
	}
	w.finishDay("b", "1")
	w.finishDay("c", "2")
	w.expectDays("join")
	if w.failOver(); len(w.view("join").Pending) != 2 {
		t.Errorf("got the pending runs %v, want 2", w.view("join").Pending)
	}
	w.finishDay("b", "2")
	w.expectDays("join", "2")
	w.failOver()
	w.finishDay("c", "1")
	w.expectDays("join", "1", "2")
	w.startDay("b", "1")
	w.finishDay("b", "1") // the run of c has been used
	w.expectDays("join", "1", "2")
}

func TestJoinCountsASuccessFromBeforeTheDependencyWasAdded(t *testing.T) {
	w := newWorld(t, daily("a", ""), daily("b", ""))
	w.startDay("a", "1")
	w.finishDay("a", "1")
	w.create(daily("join", "", "a", "b"))
	w.startDay("b", "1")
	w.finishDay("b", "1")
	w.expectDays("join", "1")
}

func TestHistoryKeepsTheRunsThatDependentsNeed(t *testing.T) {
	w := newWorld(t, daily("a", ""), daily("b", "", "a"))
	var days []string
	for n := range historyLimit + 2 {
		days = append(days, fmt.Sprintf("%03d", n))
		w.startDay("a", days[n])
		w.finishDay("a", days[n])
	}
	w.failOver()
	w.expectDays("b", days...)
	w.end("b", finished)
	w.start("a")
	if w.end("a", finished); len(w.view("a").History.Runs) != historyLimit {
		t.Errorf("the history has %d runs, want %d", len(w.view("a").History.Runs), historyLimit)
	}
}

func TestInputsListEveryItemAlsoAfterRetries(t *testing.T) {
	w := newWorld(t, daily("a", `,"count":2`), daily("b", "", "a"))
	if _, err := w.s.Start(w.now, "b", nil); err == nil {
		t.Error("b has started without a run of a")
	}
	first := w.startDay("a", "1")
	w.report(w.running[0], finished)
	w.report(w.running[1], failed)
	_, err := w.s.Retry(w.now, "a", first.ID)
	w.check(err)
	w.settle()
	w.report(w.running[2], finished)
	w.settle()
	want := []Input{{"a", 0, w.running[0], "a", "a", "part-*", false}, {"a", 1, w.running[2], "a", "a", "part-*", false}}
	expectInputs := func() {
		t.Helper()
		w.settle()
		got, err := w.s.Inputs(w.launched[len(w.launched)-1].GetTaskId().GetValue())
		if err != nil || !slices.Equal(got.Items, want) {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
		w.end("b", failed)
	}
	expectInputs()
	_, err = w.s.Retry(w.now, "b", w.view("b").History.Runs[0].ID)
	w.check(err)
	expectInputs()
	w.startDay("b", "1")
	expectInputs()
}

func TestResultsAndParametersStayInTheirGroup(t *testing.T) {
	w := newWorld(t)
	w.cluster.Tenants = func() tenant.Directory { return tenant.Directory{Tenants: []string{"/etl", "/lab"}} }
	w.failOver()
	const image = `,"docker":{"image":"box"}`
	w.create(daily("lab.a", image))
	w.create(daily("lab.b", image, "lab.a"))
	w.create(daily("admin", "", "lab.a"))
	outsideSandbox := strings.Replace(daily("b", "", "lab.a"), "part", "../", 1)
	for _, text := range []string{daily("etl.b", image, "lab.a"), outsideSandbox} {
		j, _ := w.parse(text)
		expectInvalid(t, w.s.Create(w.now, j), "/dependencies(0)/results")
	}
	w.startDay("lab.a", "1")
	w.finishDay("lab.a", "1")
	w.expectMessage("admin", "may not set the parameter DAY")
	w.expectDays("lab.b", "1")
	if in, err := w.s.Inputs(w.view("lab.b").Runs[0].Tasks[0].ID); !slices.Equal(in.Groups, []string{"/lab"}) {
		t.Errorf("got %+v, %v; want the group /lab", in, err)
	}
	w.start("lab.a")
	w.finishDay("lab.a", "today")
	w.expectDays("admin", "today")
}

func TestResultsAreDeniedOnceTheReaderIsInAnotherGroup(t *testing.T) {
	const image = `,"docker":{"image":"box"}`
	w := newWorld(t, daily("lab.a", image), daily("etl.b", image, "lab.a"))
	w.start("lab.a")
	w.finishDay("lab.a", "today")
	task := w.view("etl.b").Runs[0].Tasks[0].ID
	if in, err := w.s.Inputs(task); err != nil || len(in.Items) != 1 {
		t.Fatalf("got %+v, %v; want one input while there are no groups", in, err)
	}
	w.cluster.Tenants = func() tenant.Directory { return tenant.Directory{Tenants: []string{"/etl"}} }
	w.failOver()
	_, err := w.s.Inputs(task)
	expectInvalid(t, err, "/dependencies(0)/results")
}

func TestParametersPassThroughAJobThatDoesNotDeclareThem(t *testing.T) {
	w := newWorld(t, daily("a", ""), dependent("middle", "a"), daily("join", "", "a", "middle"))
	for _, day := range []string{"1", "2"} {
		w.startDay("a", day)
		w.finishDay("a", day)
	}
	w.failOver()
	w.finishDay("middle", "")
	var days []string
	for _, r := range w.view("join").Runs {
		days = append(days, r.Parameters["DAY"])
		for _, ref := range r.After {
			if got := w.s.finishedRun(ref).values()["DAY"]; got != r.Parameters["DAY"] {
				t.Errorf("the run for day %s reads day %s of %s", r.Parameters["DAY"], got, ref.Job)
			}
		}
	}
	if slices.Sort(days); !slices.Equal(days, []string{"1", "2"}) {
		t.Errorf("got runs for the days %v, want 1 and 2", days)
	}
}

func TestGroupCannotPassAParameterThroughAnAdminsJob(t *testing.T) {
	w := newWorld(t)
	w.cluster.Tenants = func() tenant.Directory { return tenant.Directory{Tenants: []string{"/lab"}} }
	w.failOver()
	w.create(daily("lab.a", `,"docker":{"image":"box"}`))
	w.create(dependent("middle", "lab.a"))
	w.create(daily("admin", "", "middle"))
	w.startDay("lab.a", "1")
	w.finishDay("lab.a", "1")
	w.finishDay("middle", "")
	if runs := w.view("admin").Runs; len(runs) != 1 || runs[0].Parameters["DAY"] != "today" {
		t.Errorf("got %+v, want one run with the default", runs)
	}
}

func TestOnlyTheFirstOfTasksThatStartTogetherMustHaveResults(t *testing.T) {
	w := newWorld(t, daily("a", `,"count":2,"startTogether":true`), daily("b", "", "a"))
	w.s.jobs["a"].history.Runs = []*Run{{ID: "1", Job: "a", Result: Success, Tasks: []Task{{Status: Success}, {Number: 1, Status: Success}}}}
	w.start("b")
	if in, err := w.s.Inputs(w.view("b").Runs[0].Tasks[0].ID); err != nil || in.Items[0].Optional || !in.Items[1].Optional {
		t.Errorf("got %+v, %v", in, err)
	}
}
