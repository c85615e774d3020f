package telemetry

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// observeConstant records the usage u once per second for the duration d, with limits of 2 CPUs and 4 GB.
func observeConstant(h *History, id string, from time.Time, d time.Duration, u Reading) {
	u.Task, u.CPUsLimit, u.MemLimit = "task-"+id, 2, 4e9
	for s := range int(d / time.Second) {
		h.Observe(from.Add(time.Duration(s)*time.Second), id, u)
	}
}

func exportCSV(t *testing.T, h *History) string {
	t.Helper()
	var out strings.Builder
	if err := h.WriteCSV(&out, "n1"); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestWriteCSVIncludesRunningAndTerminatedTasks(t *testing.T) {
	h := NewHistory(0, nil)
	observeConstant(h, "a", noon, 11*time.Minute, Reading{CPUs: .25, Mem: 1e9})
	observeConstant(h, "short", noon.Add(time.Minute), 20*time.Second, Reading{CPUs: 1, Mem: 2e9})
	observeConstant(h, "lent", noon, 11*time.Minute, Reading{CPUs: 1, Revocable: true})
	observeConstant(h, "a.inner", noon, 11*time.Minute, Reading{CPUs: .1, Nested: true})
	observeConstant(h, "a.gone", noon, 11*time.Minute, Reading{CPUs: .1, Nested: true})
	h.SetActive(map[string]bool{"a": true, "a.inner": true})
	want := `task,node,time,cpu_used,cpu_limit,mem_used,mem_limit
task-a/a,n1,1767268800,0.25,2,1000000000,4000000000
task-a/a,n1,1767269100,0.25,2,1000000000,4000000000
task-a/a,n1,1767269400,0.25,2,1000000000,4000000000
task-short/short,n1,1767268800,1,2,2000000000,4000000000
`
	if got := exportCSV(t, h); got != want {
		t.Errorf("exported:\n%swant:\n%s", got, want)
	}
	path := filepath.Join(t.TempDir(), "usage")
	if err := h.Save(path, nil); err != nil {
		t.Fatal(err)
	}
	again := NewHistory(0, nil)
	if _, err := again.Load(path); err != nil {
		t.Fatal(err)
	}
	running := "task-a/a,n1,1767269400" // the current step is not saved
	if got, want := exportCSV(t, again), strings.Replace(want, running+",0.25,2,1000000000,4000000000\n", "", 1); got != want {
		t.Errorf("after a restart:\n%swant:\n%s", got, want)
	}
	if got := fmt.Sprint(again.IDs()); got != "[a a.inner]" {
		t.Errorf("%s run", got)
	}
}

type limitedWriter struct{ room int }

var errFull = errors.New("full")

func (f *limitedWriter) Write(b []byte) (int, error) {
	if f.room -= len(b); f.room < 0 {
		return 0, errFull
	}
	return len(b), nil
}

func TestWriteCSVReturnsWriteError(t *testing.T) {
	h := NewHistory(0, nil)
	for i := range 1000 {
		observeConstant(h, fmt.Sprint(i), noon, time.Second, Reading{CPUs: 1})
	}
	if err := h.WriteCSV(&limitedWriter{10_000}, "n1"); !errors.Is(err, errFull) {
		t.Errorf("%v", err)
	}
}

// The oldest terminated tasks are evicted when either the task limit or the step limit is exceeded.
func TestEndedTasksAreBounded(t *testing.T) {
	h := NewHistory(0, nil)
	for i := range 3 * maxEndedTasks {
		h.Observe(noon.Add(time.Duration(i)*time.Second), fmt.Sprint(i), Reading{CPUs: 1, CPUsLimit: 1})
		h.SetActive(nil)
	}
	if len(h.ended) != maxEndedTasks || h.ended[0].id != fmt.Sprint(2*maxEndedTasks) || h.endedStepCount != maxEndedTasks {
		t.Errorf("retained %d short tasks (first: %s) with %d steps, want only the newest maxEndedTasks",
			len(h.ended), h.ended[0].id, h.endedStepCount)
	}
	for i := range 1000 {
		for s := range steps + 1 {
			h.Observe(noon.Add(time.Duration(s)*StepLen), fmt.Sprint("long", i), Reading{CPUs: 1, CPUsLimit: 1})
		}
		h.SetActive(nil)
	}
	if h.endedStepCount > maxEndedSteps || h.endedStepCount < maxEndedSteps-steps || h.ended[len(h.ended)-1].id != "long999" {
		t.Errorf("history kept %d steps for %d ended tasks, want about maxEndedSteps steps and the newest task kept",
			h.endedStepCount, len(h.ended))
	}
}

// The test measures the heap size of 1,000 tasks that have run for a day.
func TestHistoryUsesUnder7KBPerTask(t *testing.T) {
	const tasks, most = 1000, 7000
	heap := func() uint64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	before := heap()
	h := NewHistory(0, nil)
	for s := range steps + 50 {
		for i := range tasks {
			h.Observe(noon.Add(time.Duration(s)*StepLen), fmt.Sprint(i), Reading{CPUs: 1})
		}
	}
	for g := range 2 * grains {
		for i := range tasks {
			h.Observe(noon.Add(time.Duration(steps+50)*StepLen+time.Duration(g)*RecentResolution), fmt.Sprint(i),
				Reading{CPUs: 1})
		}
	}
	each := (heap() - before) / tasks
	t.Logf("history uses %d bytes per task for %d 2-second samples and %d 5-minute samples",
		each, len(h.tasks["0"].recent.values), len(h.tasks["0"].day.values))
	if each > most {
		t.Errorf("the history of one task uses %d bytes, want at most %d", each, most)
	}
	runtime.KeepAlive(h)
}

func FuzzLoadHistory(f *testing.F) {
	good, err := os.ReadFile("testdata/history-1.jsonl")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add([]byte(`{"muster_usage_history":1}` + "\n" + `{"id":"x","last":"2262-04-12T00:00:00Z","use":{"CPUs":-1},"steps":[null,[1,2,3,-4]],"ended":true}`))
	f.Add([]byte(`{"muster_usage_history":1}` + "\n" + `{"id":"x","last":"0001-01-01T00:00:00Z","steps":[[1e38,1e38,1e38,1e38]]}`))
	path := filepath.Join(f.TempDir(), "usage")
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		h := NewHistory(0, nil)
		_, _ = h.Load(path) // the history must remain usable even if Load fails
		for _, id := range h.IDs() {
			h.Observe(noon, id, Reading{CPUs: 1, CPUsLimit: 1})
			h.Observe(noon.Add(Day), id, Reading{CPUs: 1, CPUsLimit: 1})
			if _, day := h.Steps(id); len(day) > steps {
				t.Fatalf("%d steps", len(day))
			}
			if cpus, mem := h.Day(id); !(cpus.Mean >= 0 && mem.Mean >= 0) {
				t.Fatalf("Day() = %+v, %+v; want non-negative means", cpus, mem)
			}
		}
		h.SetActive(nil)
		if err := h.WriteCSV(&strings.Builder{}, "n"); err != nil {
			t.Fatal(err)
		}
		if err := h.Save(path, nil); err != nil {
			t.Fatal(err)
		}
		if _, err := NewHistory(0, nil).Load(path); err != nil {
			t.Fatalf("failed to load the saved history: %v", err)
		}
	})
}
