package check_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"muster/deploy/faults/check"
	"muster/deploy/faults/history"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// good returns a history that violates no invariant. It contains a finished task, a killed task, a task that never ran,
// and a key that was written twice.
func good() []history.Record {
	n := time.Duration(0)
	at := func(r history.Record) history.Record {
		n += time.Millisecond
		r.At = n
		return r
	}
	status := func(task, state, uuid string, end bool) history.Record {
		return at(history.Record{Status: &history.Status{Task: task, State: state, Agent: true, UUID: uuid, End: end}})
	}
	op := func(o history.Op) history.Record {
		o.Call = n
		return at(history.Record{Op: &o})
	}
	return []history.Record{
		at(history.Record{Launch: &history.Launch{Task: "a", Want: "TASK_FINISHED", Accepted: true}}),
		status("a", "TASK_STARTING", "1", false),
		status("a", "TASK_RUNNING", "2", false),
		status("a", "TASK_RUNNING", "2", false), // resent because it was not acknowledged
		status("a", "TASK_FINISHED", "3", true),
		at(history.Record{Launch: &history.Launch{Task: "b", Accepted: true}}),
		status("b", "TASK_RUNNING", "4", false),
		at(history.Record{Kill: &history.Kill{Task: "b"}}),
		status("b", "TASK_KILLED", "5", true),
		at(history.Record{Launch: &history.Launch{Task: "c", Want: "TASK_FINISHED", Err: "no leader"}}),
		at(history.Record{Status: &history.Status{Task: "c", State: "TASK_DROPPED", End: true}}),
		at(history.Record{Status: &history.Status{Task: "b", State: "TASK_GONE", End: true}}), // a reconciliation after the task terminated
		at(history.Record{Launch: &history.Launch{Task: "e", Want: "TASK_FINISHED", Err: "no leader"}}),
		at(history.Record{Status: &history.Status{Task: "e", State: "TASK_GONE", End: true}}), // a task that was never launched
		op(history.Op{Key: "k", Write: true, Value: 1}),
		op(history.Op{Key: "k", Value: 1, Fresh: true}),
		op(history.Op{Key: "k", Write: true, Value: 2, Node: 1, Err: "the leader was lost"}),
		op(history.Op{Key: "k", Value: 2, Fresh: true}),
		at(history.Record{Sight: &history.LeaderObservation{Node: 0, Leader: "x", Term: 2}}),
		at(history.Record{Sight: &history.LeaderObservation{Node: 1, Leader: "y", Term: 3}}),
		at(history.Record{Sight: &history.LeaderObservation{Node: 0, Leader: "y", Term: 3}}),
		at(history.Record{Load: &history.Load{Agent: "h", Total: map[string]int64{"cpus": 4000}, Allocated: map[string]int64{"cpus": 3000}, Offered: map[string]int64{"cpus": 1000}}}),
		at(history.Record{Died: &history.Died{Node: 2, Full: true}}),
		at(history.Record{Run: &history.Run{Task: "a", Times: 1}}),
		at(history.Record{Run: &history.Run{Task: "b", Times: 1}}),
	}
}

func TestValidHistoryHasNoViolations(t *testing.T) {
	if broken := check.All(good()); len(broken) > 0 {
		t.Fatal(broken)
	}
}

// Each test case introduces one error into a valid history. The checker must report a violation of the matching
// invariant.
func TestEveryViolationIsDetected(t *testing.T) {
	without := func(match func(history.Record) bool) func([]history.Record) []history.Record {
		return func(r []history.Record) []history.Record { return slices.DeleteFunc(r, match) }
	}
	also := func(more history.Record) func([]history.Record) []history.Record {
		more.At = time.Second
		return func(r []history.Record) []history.Record { return append(r, more) }
	}
	status := func(task, state, uuid string, end bool) history.Record {
		return history.Record{Status: &history.Status{Task: task, State: state, Agent: true, UUID: uuid, End: end}}
	}
	for _, c := range []struct {
		name, promise string
		spoil         func([]history.Record) []history.Record
	}{
		{"a term with two leaders", "I1", also(history.Record{Sight: &history.LeaderObservation{Node: 2, Leader: "z",
			Term: 3}})},
		{"a node that goes back to an older term", "I1", also(history.Record{Sight: &history.LeaderObservation{Node: 1, Leader: "x", Term: 2}})},
		{"more allocated than the agent has", "I2", also(history.Record{Load: &history.Load{Agent: "h", Total: map[string]int64{"mem": 10}, Offered: map[string]int64{"mem": 11}}})},
		{"another state after a terminal one", "I3", also(status("a", "TASK_RUNNING", "9", false))},
		{"two ends", "I3", also(status("a", "TASK_FAILED", "9", true))},
		{"a state out of order", "I3", func(r []history.Record) []history.Record {
			i := slices.IndexFunc(r, func(r history.Record) bool { return r.Status != nil && r.Status.State == "TASK_STARTING" })
			r[i].Status.State, r[i+1].Status.State, r[i+2].Status.State = "TASK_RUNNING", "TASK_STARTING", "TASK_STARTING"
			return r
		}},
		{"a terminal state that was never reported", "I3", without(func(r history.Record) bool { return r.Status != nil && r.Status.Task == "a" && r.Status.End })},
		{"a terminal state for a task that never ran", "I3", without(func(r history.Record) bool { return r.Run != nil && r.Run.Task == "a" })},
		{"a write that is lost", "I4", also(history.Record{Op: &history.Op{Key: "k", Value: 1, Fresh: true, Call: time.Second}})},
		{"a value that was never written", "I4", also(history.Record{Op: &history.Op{Key: "k", Value: 7, Call: time.Second}})},
		{"a node reads an older value than it returned before", "I4", func(r []history.Record) []history.Record {
			return append(r,
				history.Record{At: time.Second, Op: &history.Op{Key: "k", Write: true, Value: 3, Node: 1, Call: time.Second - time.Millisecond}},
				history.Record{At: 2 * time.Second, Op: &history.Op{Key: "k", Value: 2, Node: 1, Call: time.Second + time.Millisecond}})
		}},
		{"a task that ran twice", "I5", func(r []history.Record) []history.Record {
			r[len(r)-1].Run.Times = 2
			return r
		}},
		{"a task reported with the wrong terminal state", "I5", func(r []history.Record) []history.Record {
			i := slices.IndexFunc(r, func(r history.Record) bool { return r.Status != nil && r.Status.State == "TASK_FINISHED" })
			r[i].Status.State = "TASK_LOST"
			return r
		}},
		{"a running task reported as gone", "I5", func(r []history.Record) []history.Record {
			i := slices.IndexFunc(r, func(r history.Record) bool { return r.Status != nil && r.Status.State == "TASK_FINISHED" })
			r[i].Status.State, r[i].Status.Agent = "TASK_GONE", false
			return r
		}},
		{"an accepted task without any update", "I8", also(history.Record{Launch: &history.Launch{Task: "d", Accepted: true}})},
		{"a daemon that exited unexpectedly", "daemons do not crash", also(history.Record{Died: &history.Died{Node: 1, Last: "panic"}})},
		{"a cluster that does not settle", "the cluster recovers", also(history.Record{Stuck: &history.Stuck{What: "no leader"}})},
	} {
		t.Run(c.name, func(t *testing.T) {
			broken := check.All(c.spoil(good()))
			if !slices.ContainsFunc(broken, func(v check.Violation) bool { return strings.HasPrefix(v.Invariant, c.promise) }) {
				t.Errorf("the checker did not report the expected invariant violation; got %v", broken)
			}
		})
	}
}

func TestRestoreMayLoseOnlyWritesAfterSnapshot(t *testing.T) {
	second := time.Second
	write := func(at time.Duration, value int64) history.Record {
		return history.Record{At: at, Op: &history.Op{Key: "k", Write: true, Value: value, Call: at - 1}}
	}
	read := func(value int64) history.Record {
		return history.Record{At: 20 * second, Op: &history.Op{Key: "k", Value: value, Call: 20*second - 1}}
	}
	lost := []history.Record{
		write(second, 1), write(5*second, 2),
		{At: 5 * second, Launch: &history.Launch{Task: "a", Accepted: true, Call: int64(4 * second)}},
		{At: 6 * second, Run: &history.Run{Task: "a", Times: 1}},
		{At: 8 * second, Fault: &history.Fault{Kind: "restore"}},
		{At: 12 * second, Fault: &history.Fault{Kind: "restore", Over: true, Restored: &history.Restored{From: 2 * second, To: 4 * second, Back: 10 * second}}},
	}
	if broken := check.All(append(slices.Clone(lost), read(1))); len(broken) > 0 {
		t.Error(broken)
	}
	// Both values are wrong after the restore. Reading 0 means that a write from before the snapshot was lost. Reading
	// 2 means that a write from after the snapshot survived.
	for _, value := range []int64{0, 2} {
		if broken := check.All(append(slices.Clone(lost), read(value))); len(broken) != 1 || broken[0].Invariant != "I4" {
			t.Errorf("reads %d: %v", value, broken)
		}
	}
	// The checker must not assume that saving a snapshot brings any node's replica up to date.
	copied := slices.Insert(slices.Clone(lost), 4, history.Record{At: 7 * second, Op: &history.Op{Key: "k", Value: 1, Node: 1, Call: 6 * second}})
	copied[len(copied)-1].Fault = &history.Fault{Kind: "restore", Over: true, Restored: &history.Restored{From: 2 * second, To: 5500 * time.Millisecond, Back: 10 * second}}
	if broken := check.All(append(copied, read(1))); len(broken) > 0 {
		t.Error(broken)
	}
	after := history.Record{At: 20 * second, Launch: &history.Launch{Task: "b", Accepted: true, Call: int64(19 * second)}}
	if broken := check.All(append(slices.Clone(lost), after)); len(broken) != 1 || broken[0].Invariant != "I8" {
		t.Errorf("unknown task in the restored cluster: got %v, want a violation of I8", broken)
	}
}

// Violations must still be found when many writes have an unknown outcome, as in a cluster that rarely responds.
func TestUnreadWritesDoNotHideViolations(t *testing.T) {
	r := good()
	for i := range 60 {
		r = append(r, history.Record{At: time.Second, Op: &history.Op{Key: "k", Write: true, Value: int64(100 + i), Err: "no answer", Call: time.Second}})
	}
	if broken := check.Registry(r); len(broken) > 0 {
		t.Error(broken)
	}
	r = append(r, history.Record{At: 3 * time.Second, Op: &history.Op{Key: "k", Value: 1, Fresh: true, Call: 2 * time.Second}})
	if broken := check.Registry(r); len(broken) != 1 || !strings.Contains(broken[0].Description, "are not linearizable") {
		t.Errorf("lost write: got %v, want a linearizability violation", broken)
	}
}

// The checker allows a node to acknowledge a write late. At that point, the node need not have seen a newer write that
// another node has already acknowledged.
func TestReadMayBeAsOldAsNodesLastWrite(t *testing.T) {
	ms := time.Millisecond
	write := func(value int64, node int, asked, answered time.Duration) history.Record {
		return history.Record{At: answered, Op: &history.Op{Key: "k", Write: true, Value: value, Node: node, Call: asked}}
	}
	read := func(value int64, node int, asked time.Duration) history.Record {
		return history.Record{At: asked + ms, Op: &history.Op{Key: "k", Value: value, Node: node, Call: asked}}
	}
	late := []history.Record{write(1, 1, ms, 50*ms), write(3, 3, 900*ms, 910*ms), write(2, 1, 500*ms, 1000*ms)}
	if broken := check.Registry(append(slices.Clone(late), read(2, 1, 1001*ms), read(3, 1, 2000*ms))); len(broken) > 0 {
		t.Error(broken)
	}
	for _, value := range []int64{0, 1} {
		if broken := check.Registry(append(slices.Clone(late), read(value, 1, 1001*ms))); len(broken) == 0 {
			t.Errorf("expected a read of value %d to be reported as a violation, but got none", value)
		}
	}
}
