package jobs

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"muster/offers/mesos"
)

// startParallelRun returns a world in which all tasks of a run of job "a" are running.
func startParallelRun(t testing.TB, count int) *world {
	w := newWorld(t, jobJSON("a", fmt.Sprintf(`"count":%d`, count)))
	w.start("a")
	w.expect("a", counts{runs: 1, tasks: count})
	return w
}

// endOneByOne terminates the running tasks one at a time, and returns the total number of bytes stored.
func (w *world) endOneByOne(state mesos.TaskState) int {
	before := w.writtenBytes
	for _, task := range w.running {
		w.report(task, state)
		w.applyEffects()
	}
	w.running = nil
	return w.writtenBytes - before
}

func (w *world) storedDeltas() (n int) {
	for key := range w.entries {
		n += oneIf(strings.HasPrefix(key, deltaPrefix))
	}
	return n
}

func TestStoredBytesPerUpdateDoNotDependOnCount(t *testing.T) {
	for _, state := range []mesos.TaskState{finished, failed, unreachable} {
		small, large := startParallelRun(t, 30), startParallelRun(t, 300)
		if a, b := small.endOneByOne(state), large.endOneByOne(state); b > 12*a {
			t.Errorf("%v: stored %d bytes for 30 tasks and %d bytes for 300, want at most 12 times as many",
				state, a, b)
		}
		if n := large.storedDeltas(); state != unreachable && n > 0 {
			t.Errorf("%v: %d deltas are still stored after the run finished, want 0", state, n)
		}
	}
}

func TestOnlyLargeRunsHaveDeltas(t *testing.T) {
	for count, want := range map[int]int{defaultMinDeltaTasks - 1: 0, defaultMinDeltaTasks: 1} {
		w := newWorld(t, jobJSON("a", fmt.Sprintf(`"count":%d`, count)))
		w.s.SetMinDeltaTasks(defaultMinDeltaTasks)
		w.start("a")
		before := w.storedDeltas()
		w.report(w.running[0], finished)
		w.applyEffects()
		if got := w.storedDeltas() - before; got != want {
			t.Errorf("%d tasks: an update stored %d deltas, want %d", count, got, want)
		}
	}
}

func TestStoredRunsEqualThoseInMemory(t *testing.T) {
	states := []mesos.TaskState{running, finished, finished, failed, unreachable, mesos.TaskState_TASK_DROPPED}
	for seed := range uint64(8) {
		random := rand.New(rand.NewPCG(seed, 0))
		w := newWorld(t, jobJSON("a", []string{`"count":6`, `"count":6,"maxLaunchDelay":1,` + onFailure}[seed%2]))
		for step := range 120 {
			switch n := random.IntN(20); {
			case len(w.s.runs) == 0:
				w.start("a")
			case n == 0:
				w.failOver()
			case n < 3:
				w.rejecting = []string{"", "a"}[random.IntN(2)]
				w.pass(time.Second)
			default:
				task := w.launched[len(w.launched)-1-random.IntN(min(len(w.launched), 12))]
				w.report(task.GetTaskId().GetValue(), states[random.IntN(len(states))])
				w.settle()
			}
			if want, got := w.encodeRuns(w.s), w.encodeRuns(w.load()); !bytes.Equal(got, want) {
				t.Fatalf("seed %d, step %d: the runs loaded from the store are\n%s\nwant\n%s", seed, step, got, want)
			}
		}
		_, err := w.s.Delete(w.now, "a", true)
		w.check(err)
		if w.end("", killed); w.storedDeltas() > 0 {
			t.Errorf("seed %d: %d deltas remain after the job was deleted", seed, w.storedDeltas())
		}
	}
}

// encodeRuns returns the active and finished runs of job "a" as JSON.
func (w *world) encodeRuns(s *Scheduler) []byte {
	v, err := s.Job("a")
	w.check(err)
	for i := range v.Runs {
		v.Runs[i].Message = "" // the reason why a run is waiting is not stored
	}
	encoded, err := json.Marshal([]any{v.Runs, v.History.Runs})
	w.check(err)
	return encoded
}
