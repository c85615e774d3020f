package jobs

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
)

const onFailure = `"restart":{"policy":"ON_FAILURE"}`

func TestFailedTaskRestartsUntilTheActiveDeadline(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"restart":{"policy":"ON_FAILURE","activeDeadlineSeconds":60}`))
	w.start("a")
	for range 3 {
		w.end("a", failed)
		w.expect("a", counts{runs: 1})
		w.pass(2 * time.Second)
		w.expect("a", counts{runs: 1, tasks: 1})
	}
	w.pass(time.Minute)
	w.expect("a", counts{runs: 1, tasks: 1})
	w.end("a", failed)
	w.expect("a", counts{failed: 1})
}

func TestEndlessRestartsKeepTheRunSmall(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"count":2,"maxLaunchDelay":1,`+onFailure))
	w.start("a")
	w.report(w.running[0], finished)
	w.running = w.running[1:]
	for range 100 {
		w.end("a", failed)
		w.pass(time.Second)
	}
	if n := len(w.view("a").Runs[0].Tasks); n != 2+maxReplacedTasks || len(w.launched) != 102 {
		t.Errorf("the run stores %d tasks after %d launches, want %d after 102", n, len(w.launched), 2+maxReplacedTasks)
	}
	w.end("a", finished)
	w.expect("a", counts{succeeded: 1})
}

func TestTasksThatFailTogetherLengthenTheBackoffOnce(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"count":50,`+onFailure))
	w.start("a")
	w.end("a", failed)
	w.pass(time.Second)
	w.expect("a", counts{runs: 1, tasks: 50})
}

func TestFailedTaskStopsItsSiblingsWithMaxFailedZero(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"count":5,"maxFailed":0`))
	w.start("a")
	w.expect("a", counts{runs: 1, tasks: 5})
	w.report(w.running[0], failed)
	w.running = w.running[1:]
	if w.settle(); !slices.Equal(w.killed, w.running) {
		t.Errorf("killed %q, want %q", w.killed, w.running)
	}
	w.end("a", killed)
	w.expect("a", counts{failed: 1})
}

func TestStoppedRunFinishesImmediately(t *testing.T) {
	w := newWorld(t, jobJSON("a", onFailure))
	r := w.start("a")
	if _, err := w.s.Delete(w.now, "a", false); !errors.Is(err, ErrInUse) {
		t.Errorf("deleting a job with an active run: got %v, want ErrInUse", err)
	}
	w.loseCalls = scheduler.Call_KILL
	w.check(w.s.Stop(w.now, "a", r.ID))
	w.expect("a", counts{failed: 1})
	w.settle()

	w.loseCalls = 0
	if w.pass(10 * time.Second); len(w.killed) != 1 {
		t.Errorf("killed tasks %q after a KILL call was lost, want one kill", w.killed)
	}
	if w.failOver(); len(w.killed) != 2 {
		t.Errorf("killed tasks %q after a leader failover, want two kills", w.killed)
	}
	w.end("a", finished)
	w.failOver()
	w.expect("a", counts{failed: 1})
	if past, err := w.s.Run("a", r.ID); err != nil || past.Tasks[0].active() {
		t.Errorf("Run() = %+v, %v; want a finished run whose task is not active", past, err)
	}
	_, err := w.s.Delete(w.now, "a", false)
	w.check(err)
	if w.settle(); len(w.entries) != 0 {
		t.Errorf("the store still has entries after the job was deleted: %s", w.entries)
	}
}

func TestRecreatedJobDoesNotAdoptOldRuns(t *testing.T) {
	w := newWorld(t, jobJSON("a", onFailure))
	w.start("a")
	_, err := w.s.Delete(w.now, "a", true)
	w.check(err)
	w.create(jobJSON("a", onFailure))
	w.failOver()
	w.end("a", killed)
	w.pass(time.Minute)
	w.expect("a", counts{})
}

func TestRunKeepsItsDefinitionAfterReplace(t *testing.T) {
	w := newWorld(t, jobJSON("a", `"user":"old",`+onFailure))
	w.start("a")
	w.replace(jobJSON("a", `"user":"new","count":3`))
	w.failOver()
	w.end("a", failed)
	w.pass(time.Second)
	w.expect("a", counts{runs: 1, tasks: 1})
	w.start("a")
	var users []string
	for _, task := range w.launched {
		users = append(users, task.GetCommand().GetUser())
	}
	if want := []string{"old", "old", "new", "new", "new"}; !slices.Equal(users, want) {
		t.Errorf("tasks ran as %q, want %q", users, want)
	}
}

func TestLostAcceptDoesNotFailTheRun(t *testing.T) {
	for name, recover := range map[string]func(*world){
		"same leader": func(w *world) { w.pass(10 * time.Second) },
		"new leader":  (*world).failOver,
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, jobJSON("a", ""))
			w.loseCalls = scheduler.Call_ACCEPT
			w.start("a")
			w.loseCalls = 0
			recover(w)
			w.end("a", finished)
			w.expect("a", counts{succeeded: 1})
		})
	}
}

func TestRejectedLaunchBacksOffAndMovesToAnotherNode(t *testing.T) {
	w := newWorld(t, jobJSON("a", ""))
	w.agents, w.rejecting = []string{"broken", "good"}, "broken"
	w.start("a")
	const want = "waiting to try again; broken rejected its task: no room"
	if got := w.view("a").Runs[0].Message; got != want {
		t.Errorf("the run's message is %q, want %q", got, want)
	}
	for _, want := range [][]string{{"broken"}, {"broken", "broken"}, {"broken", "broken"}, {"broken", "broken", "good"}} {
		if got := w.launchedOn(); !slices.Equal(got, want) {
			t.Fatalf("launched on %q, want %q", got, want)
		}
		w.pass(time.Second)
	}
	w.end("a", finished)
	w.expect("a", counts{succeeded: 1})
}

func TestDrainedTaskFollowsTheRestartPolicy(t *testing.T) {
	for policy, want := range map[string]counts{onFailure: {runs: 1, tasks: 1}, "": {failed: 1}} {
		w := newWorld(t, jobJSON("a", policy))
		w.start("a")
		w.send(&mesos.TaskStatus{
			TaskId: w.launched[0].GetTaskId(), State: killed.Enum(),
			Reason: mesos.TaskStatus_REASON_AGENT_DRAINING.Enum(),
		})
		w.pass(time.Second)
		if w.expect("a", want); policy == "" {
			w.expectMessage("a", "its node was drained")
		}
	}
}

// partition cuts off the only agent, and returns the tasks that ran there.
func (w *world) partition() []string {
	w.agents = nil
	tasks := w.end("", unreachable)
	w.pass(2 * time.Minute)
	w.killed = nil // kills do not reach the partitioned agent
	return tasks
}

func TestSuccessDuringAPartitionCounts(t *testing.T) {
	for _, c := range []struct {
		name, policy string
		states       []mesos.TaskState
	}{
		{"restarting", onFailure, []mesos.TaskState{finished}},
		{"not restarting", "", []mesos.TaskState{finished}},
		{"restarting, still running", onFailure, []mesos.TaskState{running, finished}},
		{"not restarting, still running", "", []mesos.TaskState{running, finished}},
		{"two tasks", `"count":2`, []mesos.TaskState{running, finished}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t, jobJSON("a", c.policy), dependent("child", "a"))
			w.start("a")
			tasks := w.partition()
			w.failOver()
			w.offer("a") // the offer arrives before the agent's status updates
			for _, state := range append(c.states, finished) {
				for _, task := range tasks {
					w.report(task, state)
				}
			}
			w.agents = []string{"a"}
			w.applyEffects()
			w.failOver()
			w.expect("a", counts{succeeded: 1})
			w.expect("child", counts{runs: 1, tasks: 1})
			if h := w.view("a").History; len(w.launched) != len(tasks)+1 || len(w.killed) > 0 || len(h.Runs) != 1 ||
				!h.LastFailure.IsZero() {
				t.Errorf("unexpected failure: launched %d tasks, killed %q, history %+v", len(w.launched), w.killed, h)
			}
		})
	}
}

func TestReturningTaskIsKilledIfItHasASuccessor(t *testing.T) {
	w := newWorld(t, jobJSON("a", onFailure))
	w.start("a")
	first := w.partition()[0]
	w.agents = []string{"b"}
	w.settle()
	w.report(first, running)
	if w.settle(); !slices.Equal(w.killed, []string{first}) {
		t.Errorf("killed %q, want %s", w.killed, first)
	}
	w.report(first, finished)
	w.expect("a", counts{runs: 1, tasks: 1})
	w.end("a", finished)
	w.expect("a", counts{succeeded: 1})
}

func TestTaskRestartsIfItsNodeReturnsWithoutIt(t *testing.T) {
	w := newWorld(t, jobJSON("a", onFailure))
	w.start("a")
	delete(w.states, w.partition()[0])
	w.agents = []string{"a"}
	w.settle()
	w.pass(time.Second)
	w.expect("a", counts{runs: 1, tasks: 1})
}

func TestReturningTaskIsKilledIfItsJobWasStartedAgain(t *testing.T) {
	w := newWorld(t, jobJSON("a", ""))
	w.start("a")
	first := w.partition()[0]
	w.start("a")
	w.report(first, running)
	if w.settle(); !slices.Equal(w.killed, []string{first}) {
		t.Errorf("killed %q, want %s", w.killed, first)
	}
	w.report(first, killed)
	w.expect("a", counts{runs: 1, failed: 1})
}

func TestNewLeaderSubscribesForLostTasks(t *testing.T) {
	w := newWorld(t, nightly)
	if !w.load().Idle() {
		t.Error("Idle() = false before the first run, want true")
	}
	w.start("a")
	w.partition()
	if w.expect("a", counts{failed: 1}); w.load().Idle() {
		t.Error("Idle() = true while a task is unreachable, want false")
	}
	_, err := w.s.Delete(w.now, "a", false)
	w.check(err)
	if w.settle(); w.load().Idle() {
		t.Error("Idle() = true while a deleted job still has an unreachable task, want false")
	}
}

func TestOfflineSuccessKeepsItsEndTime(t *testing.T) {
	for reported, plausible := range map[time.Duration]bool{time.Minute: true, -time.Hour: false, 9 * time.Hour: false} {
		w := newWorld(t, jobJSON("a", ""))
		w.start("a")
		began, task := w.now, w.running[0]
		w.partition()
		w.pass(time.Hour)
		want := w.now.Sub(began).Round(time.Minute) // a node's clock may be wrong
		if plausible {
			want = reported
		}
		w.send(&mesos.TaskStatus{
			TaskId: &mesos.TaskID{Value: &task}, AgentId: &mesos.AgentID{Value: new("a")},
			State: mesos.TaskState_TASK_FINISHED.Enum(), Timestamp: new(float64(began.Add(reported).Unix())),
		})
		w.settle()
		if got := w.s.jobs["a"].history.LastSuccess.Sub(began); got.Round(time.Minute) != want {
			t.Errorf("reported after %v: the run ended after %v, want %v", reported, got, want)
		}
	}
}

func TestFailedStartsMoveToAnotherNode(t *testing.T) {
	for name, policy := range map[string]string{"restart": onFailure, "next run": ""} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, jobJSON("a", policy))
			w.agents = []string{"broken", "good"}
			w.start("a")
			for range 2 {
				w.end("a", failed)
				if w.failOver(); policy == "" {
					w.pass(24 * time.Hour)
					w.start("a")
				}
				w.pass(2 * time.Second)
			}
			agents := w.launchedOn()
			if want := []string{"broken", "broken", "good"}; !slices.Equal(agents, want) {
				t.Errorf("launched on %q, want %q", agents, want)
			}
		})
	}
}

func TestRunThatAvoidsANodeDoesNotBlockOthers(t *testing.T) {
	w := newWorld(t, jobJSON("a", ""), jobJSON("b", ""))
	w.offer("a", "busy")
	for range 2 {
		w.start("a")
		w.pass(avoidPeriod)
		w.end("a", failed)
	}
	w.start("a")
	w.start("b")
	w.expect("a", counts{runs: 1, failed: 2})
	w.expect("b", counts{runs: 1, tasks: 1})
	w.pass(avoidPeriod) // no other node has been offered
	w.expect("a", counts{runs: 1, tasks: 1, failed: 2})
}

func TestRunThatDoesNotFitDoesNotBlockOthers(t *testing.T) {
	w := newWorld(t, jobJSON("gpu", `"gpus":1`), jobJSON("b", ""),
		jobJSON("spread", `"count":2,"placement":{"constraints":[{"attribute":"hostname","operator":"UNIQUE"}]}`))
	for _, id := range []string{"gpu", "spread", "spread", "b"} {
		w.start(id)
	}
	w.failOver()
	w.expect("gpu", counts{runs: 1})
	w.expect("spread", counts{runs: 2, tasks: 2})
	w.expect("b", counts{runs: 1, tasks: 1})
}

func TestHistoryKeepsTheNewestRuns(t *testing.T) {
	w := newWorld(t, jobJSON("a", ""))
	w.start("a")
	w.end("a", failed)
	var last Run
	for range historyLimit + 5 {
		last = w.start("a")
		w.end("a", finished)
	}
	w.failOver()
	w.expect("a", counts{succeeded: historyLimit + 5, failed: 1})
	if h := w.view("a").History; len(h.Runs) != historyLimit+1 || h.Runs[0].Result != Failed || h.Last().ID != last.ID {
		t.Errorf("the history has %d runs, from %+v to %+v; want the failed run and the newest %d",
			len(h.Runs), h.Runs[0], h.Last(), historyLimit)
	}
}

func TestSameInputsGiveSameEffects(t *testing.T) {
	history := func() (map[string][]byte, []string) {
		w := newWorld(t, jobJSON("root", ""))
		for _, id := range []string{"b", "c", "d", "e", "f", "g"} {
			w.create(dependent(id, "root"))
		}
		w.start("root")
		w.end("root", finished)
		w.s.FrameworkRemoved(w.now)
		w.failOver()
		return w.entries, w.running
	}
	entries, tasks := history()
	for range 10 {
		otherEntries, otherTasks := history()
		if !reflect.DeepEqual(entries, otherEntries) || !slices.Equal(tasks, otherTasks) {
			t.Fatalf("two simulations with the same inputs differ; they launched %q and %q", tasks, otherTasks)
		}
	}
}
