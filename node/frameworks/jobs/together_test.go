package jobs

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"muster/node/netmap/dnsname"
	"muster/offers/mesos"
)

func variableOf(t *mesos.TaskInfo, name string) string {
	for _, v := range t.GetCommand().GetEnvironment().GetVariables() {
		if v.GetName() == name {
			return v.GetValue()
		}
	}
	return ""
}

const threeRanks = `"count":3,"startTogether":true`

// awaitAttempt checks that the nth attempt of the job "a" is its latest, and returns its task IDs by rank.
func (w *world) awaitAttempt(n int) (ranks []string) {
	w.t.Helper()
	if w.pass(20 * time.Second); len(w.launched) != 3*n {
		w.t.Fatalf("got %d launches, want %d attempts of 3", len(w.launched), n)
	}
	tasks := w.launched[3*n-3:]
	host := dnsname.UniqueName("a", tasks[0].GetTaskId().GetValue(), tasks[0].GetAgentId().GetValue())
	for rank, t := range tasks {
		got := fmt.Sprint(variableOf(t, "MUSTER_TASK_NUMBER"), " of ", variableOf(t, "MUSTER_TASK_COUNT"), " ",
			variableOf(t, "MUSTER_FIRST_TASK_HOST"))
		if want := fmt.Sprint(rank, " of 3 ", host, ".metronome.mesos"); got != want {
			w.t.Errorf("got %q, want %q", got, want)
		}
		ranks = append(ranks, t.GetTaskId().GetValue())
	}
	return ranks
}

// endKilled checks that the tasks have been killed, and reports their end.
func (w *world) endKilled(state mesos.TaskState, tasks ...string) {
	w.t.Helper()
	w.settle()
	for _, task := range tasks {
		if !slices.Contains(w.killed, task) {
			w.t.Fatalf("%s was not killed", task)
		}
		w.report(task, state)
	}
}

func TestTasksThatStartTogetherRestartTogether(t *testing.T) {
	for _, cause := range []mesos.TaskState{failed, killed, unreachable} {
		for _, others := range []mesos.TaskState{killed, failed, finished} {
			t.Run(fmt.Sprint(cause, others), func(t *testing.T) {
				w := newWorld(t, jobJSON("a", threeRanks+`,"restart":{"policy":"ON_FAILURE","attempts":2}`))
				w.start("a")
				ranks := w.awaitAttempt(1)
				w.report(ranks[0], cause)
				w.endKilled(others, ranks[1])
				w.failOver()
				w.awaitAttempt(1) // rank 2 is still stopping
				w.endKilled(others, ranks[2])
				for _, task := range w.awaitAttempt(2) {
					w.report(task, finished)
				}
				w.expect("a", counts{succeeded: 1})
			})
		}
	}
}

func TestFailuresOfDifferentRanksShareTheAttempts(t *testing.T) {
	w := newWorld(t, jobJSON("a", threeRanks+`,"restart":{"policy":"ON_FAILURE","attempts":3}`))
	w.start("a")
	for n := range 3 {
		ranks := w.awaitAttempt(n + 1)
		w.report(ranks[n], failed)
		w.endKilled(failed, slices.Delete(ranks, n, n+1)...)
		w.failOver()
	}
	w.awaitAttempt(3)
	w.expect("a", counts{failed: 1})
}

func TestSuccessfulRankRunsAgainWithTheOthers(t *testing.T) {
	w := newWorld(t, jobJSON("a", threeRanks+`,"restart":{"policy":"ON_FAILURE"}`))
	w.start("a")
	ranks := w.awaitAttempt(1)
	w.report(ranks[0], finished)
	w.awaitAttempt(1)
	w.expect("a", counts{runs: 1, tasks: 2})
	w.report(ranks[1], failed)
	w.endKilled(killed, ranks[2])
	w.awaitAttempt(2)
	w.expect("a", counts{runs: 1, tasks: 3})
}

func TestEvictionRestartsAllRanksUnderAnyPolicy(t *testing.T) {
	w := newWorld(t, jobJSON("a", threeRanks))
	w.start("a")
	ranks := w.awaitAttempt(1)
	w.send(&mesos.TaskStatus{
		TaskId: &mesos.TaskID{Value: &ranks[2]}, State: killed.Enum(),
		Reason: mesos.TaskStatus_REASON_CONTAINER_PREEMPTED.Enum(),
	})
	w.endKilled(failed, ranks[:2]...)
	w.awaitAttempt(2)
}
