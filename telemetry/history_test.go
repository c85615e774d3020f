package telemetry

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// observeSeries records one reading per second for the duration d. The function `use` returns the CPU usage for each
// second.
func observeSeries(h *History, id string, from time.Time, d time.Duration, use func(s int) float64) {
	for s := range int(d / time.Second) {
		h.Observe(from.Add(time.Duration(s)*time.Second), id, Reading{CPUs: use(s), Mem: 100 * use(s), CPUsLimit: 2})
	}
}

func TestHistoryReportsLatestMinuteAndDay(t *testing.T) {
	h := NewHistory(0, nil)
	observeSeries(h, "a", noon, time.Hour, func(s int) float64 {
		if s == 1000 {
			return 5 // a spike of one reading
		}
		if s >= 3540 {
			return 2 // usage during the last minute
		}
		return 1
	})
	if u, ok := h.Latest("a"); !ok || u.CPUs != 2 || u.Mem != 200 {
		t.Errorf("Latest() = %+v, want 2 CPUs and memory 200", u)
	}
	cpus, mem := h.Recent("a")
	if cpus.Mean != 2 || cpus.P50 != 2 || cpus.Max != 2 || mem.Max != 200 {
		t.Errorf("got CPU %+v and memory %+v for the last minute, want 2 CPUs and memory 200", cpus, mem)
	}
	cpus, _ = h.Day("a")
	if cpus.P50 != 1 || cpus.Max != 5 || cpus.P99 < 1.19 || cpus.P99 > 1.21 {
		t.Errorf("got CPU statistics %+v for the day, want P50 = 1, P99 = 1.2 and Max = 5", cpus)
	}
	if last, day := h.Steps("a"); len(day) != 11 || !last.Equal(noon.Add(50*time.Minute)) || day[3].CPUsMax != 5 {
		t.Errorf("unexpected history of %d steps, the last at %v: %+v", len(day), last, day)
	}
}

func TestHistoryIsBounded(t *testing.T) {
	var log bytes.Buffer
	h := NewHistory(2, slog.New(slog.NewTextHandler(&log, nil)))
	for _, id := range []string{"a", "b", "c", "d"} {
		for i := range 1000 {
			h.Observe(noon.Add(time.Duration(i)*StepLen), id, Reading{CPUs: 1})
		}
	}
	if got := fmt.Sprint(h.IDs()); got != "[a b]" || strings.Count(log.String(), "WARN") != 1 {
		t.Errorf("the history retained tasks %s and logged %q, want [a b] and one warning", got, log.String())
	}
	if _, day := h.Steps("a"); len(day) != steps {
		t.Errorf("%d steps", len(day))
	}
	if size := reflect.TypeFor[Step]().Size()*uintptr(steps) + reflect.TypeFor[[2]float32]().Size()*uintptr(grains) + reflect.TypeFor[taskHistory]().Size(); size > 6500 {
		t.Errorf("the history of one task uses %d bytes, want at most 6500", size)
	}
	h.SetActive(map[string]bool{"b": true})
	h.Observe(noon, "c", Reading{CPUs: 1})
	if got := fmt.Sprint(h.IDs()); got != "[b c]" {
		t.Errorf("remembers %s", got)
	}
}

// A jump of the wall clock must not move readings into the past or discard the daily history.
func TestHistorySurvivesClockStep(t *testing.T) {
	h := NewHistory(0, nil)
	observeSeries(h, "a", noon, 20*time.Minute, func(int) float64 { return 1 })
	_, before := h.Steps("a")
	observeSeries(h, "a", noon.Add(-6*time.Hour), 10*time.Minute, func(int) float64 { return 3 })
	if _, day := h.Steps("a"); len(day) != len(before) {
		t.Errorf("clock set back: got %d steps, want %d", len(day), len(before))
	}
	observeSeries(h, "a", noon.Add(2*time.Hour), 6*time.Minute, func(int) float64 { return 1 })
	_, day := h.Steps("a")
	seen := 0
	for _, s := range day {
		if s.Seen {
			seen++
		}
	}
	if len(day) != 25 || seen != 5 {
		t.Errorf("clock set forward two hours: got %d steps, %d with samples; want 25 and 5", len(day), seen)
	}
	observeSeries(h, "a", noon.AddDate(30, 0, 0), 6*time.Minute, func(int) float64 { return 1 })
	if _, day := h.Steps("a"); len(day) != steps {
		t.Errorf("clock set forward 30 years: got %d steps, want %d", len(day), steps)
	}
	if cpus, _ := h.Recent("a"); cpus.Max != 1 {
		t.Errorf("the last minute includes older samples: %+v", cpus)
	}
}

func TestHistorySurvivesRestart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "usage")
	h := NewHistory(0, nil)
	observeSeries(h, "a", noon, 31*time.Minute, func(s int) float64 { return float64(s) })
	observeSeries(h, "b", noon, 6*time.Minute, func(s int) float64 { return 1 })
	observeSeries(h, "b", noon.Add(12*time.Minute), 6*time.Minute, func(s int) float64 { return 1 }) // leave a gap in the series
	if err := h.Save(path, nil); err != nil {
		t.Fatal(err)
	}
	again := NewHistory(0, nil)
	if _, err := again.Load(path); err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{"a", "b"} {
		wantLast, want := h.Steps(id)
		last, got := again.Steps(id)
		if !last.Equal(wantLast) || !reflect.DeepEqual(got, want) || len(got) == 0 {
			t.Errorf("%s: %v %+v, want %v %+v", id, last, got, wantLast, want)
		}
	}
	observeSeries(again, "a", noon.Add(40*time.Minute), 6*time.Minute, func(s int) float64 { return 7 })
	if last, day := again.Steps("a"); len(day) != 9 || day[7].Seen || day[8].CPUs != 7 || !last.Equal(noon.Add(40*time.Minute)) {
		t.Errorf("the restored history has %d steps, the last at %v: %+v", len(day), last, day)
	}
	if _, err := NewHistory(0, nil).Load(path + "-none"); err != nil {
		t.Errorf("loading a missing file failed: %v", err)
	}
	if err := h.Save(filepath.Join(path, "below-a-file"), nil); err == nil {
		t.Error("saving to an invalid path succeeded")
	}
	if left, _ := filepath.Glob(filepath.Join(filepath.Dir(path), ".*")); len(left) > 0 {
		t.Errorf("temporary files were left behind: %v", left)
	}
}

// The history file format must stay compatible (invariant I9). Newer versions must be able to read files of this
// version, and this version must not misread files of newer versions.
func TestHistoryFileOfVersion1(t *testing.T) {
	h := NewHistory(0, nil)
	if _, err := h.Load("testdata/history-1.jsonl"); err != nil {
		t.Fatal(err)
	}
	if _, day := h.Steps("c1"); len(day) != 3 || day[1].Seen || day[2] != (Step{.5, .75, 1000, 2000, true}) {
		t.Errorf("%+v", day)
	}
	dir := t.TempDir()
	for name, c := range map[string]struct {
		text string
		want error
		kept int
	}{
		"later":   {`{"muster_usage_history":2}`, ErrHistoryVersion, 0},
		"foreign": {"hello", nil, 0},
		"torn":    {`{"muster_usage_history":1}` + "\n" + `{"id":"x","last":"2026-01-01T12:00:00Z","steps":[null]}` + "\n" + `{"id":"y","st`, nil, 1},
	} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		h := NewHistory(0, nil)
		_, err := h.Load(path)
		if err == nil || c.want != nil && !errors.Is(err, c.want) || len(h.IDs()) != c.kept {
			t.Errorf("%s: %v, kept %v", name, err, h.IDs())
		}
	}
}

// A restarted daemon sets its sampling clock to End if that is in the future.
func TestHistoryDoesNotEndInTheFutureAfterATaskExits(t *testing.T) {
	h := NewHistory(0, nil)
	observeSeries(h, "a", noon, StepLen+time.Minute, func(int) float64 { return 1 })
	h.SetActive(nil)
	if got, want := h.End(), noon.Add(StepLen); !got.Equal(want) {
		t.Errorf("End() = %v, want %v", got, want)
	}
}

func TestHistoriesOfTerminatedTasksAreCompact(t *testing.T) {
	heapSize := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // empties sync.Pools
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	h, before := NewHistory(0, nil), heapSize()
	for range maxEndedTasks {
		h.Observe(noon, "task", Reading{CPUs: 1})
		h.SetActive(nil)
	}
	if each := (heapSize() - before) / maxEndedTasks; each > 250 {
		t.Errorf("a short task retains %d bytes, want at most 250", each)
	}
	runtime.KeepAlive(h)
}
