package jobs

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/placement"
	"muster/offers/registry"
)

// restore starts a leader with earlier entries. The results of finished tasks are lost.
func (w *world) restore(snapshot map[string][]byte) {
	state := registry.NewState()
	for key, value := range snapshot {
		w.check(state.Apply(registry.UpdateEntriesOp(&registry.Entry{Store: new(Store), Key: &key, Value: value})))
	}
	writes, err := Recover(w.now, state)
	w.check(err)
	w.check(state.Apply(registry.UpdateEntriesOp(writes...)))
	for task, state := range w.states {
		if state.Terminal() {
			delete(w.states, task)
		}
	}
	var reported []placement.Inventory
	w.entries, w.cluster.Inventories = state.Entries(Store), func() []placement.Inventory { return reported }
	w.failOver()
	w.pass(10 * time.Second)
	reported = []placement.Inventory{{JobTasks: map[string][]string{"": slices.Clone(w.running)}}}
	for _, task := range w.running {
		w.report(task, running)
	}
	w.pass(2 * reportPeriod)
}

func (w *world) expectUndisturbed(launches int) {
	w.t.Helper()
	if len(w.launched) != launches || len(w.killed) > 0 {
		w.t.Errorf("got %d launches and the kills %q, want %d and none", len(w.launched), w.killed, launches)
	}
}

func TestRecoveryAdoptsLaterTasks(t *testing.T) {
	w := newWorld(t, jobJSON("later", `"count":2`), jobJSON("queued", ""))
	w.agents = nil
	w.start("queued")
	snapshot := maps.Clone(w.entries)
	w.agents = []string{"a"}
	w.start("later")
	w.create(jobJSON("unknown", ""))
	w.start("unknown")
	w.restore(snapshot)
	w.failOver()
	w.expect("later", counts{runs: 1, tasks: 2})
	w.create(jobJSON("unknown", ""))
	w.end("", finished)
	for _, id := range []string{"later", "queued", "unknown"} {
		w.expect(id, counts{succeeded: 1})
	}
	w.expectUndisturbed(4)
}

func TestRecoveryRepeatsNoRun(t *testing.T) {
	w := newWorld(t, jobJSON("retried", `"restart":{"policy":"ON_FAILURE"}`),
		jobJSON("hourly", "")+`|{"id":"s","cron":"5 * * * *"}`)
	w.start("retried")
	snapshot := maps.Clone(w.entries)
	w.pass(6 * time.Minute)
	w.end("", finished)
	w.restore(snapshot)
	w.expectMessage("retried", outcomeUnknown)
	w.expectUndisturbed(2)
	w.pass(time.Hour)
	w.expectUndisturbed(3)
}

func FuzzParseTaskID(f *testing.F) {
	f.Add(newInstance("shop.seed", "20260101120000abcde", 0, "0-1").Task)
	f.Fuzz(func(t *testing.T, id string) {
		if job, run, _, ok := parseTaskID(id); ok && !strings.HasPrefix(id, job+"_"+run) {
			t.Errorf("%q: got the job %q and the run %q", id, job, run)
		}
	})
}
