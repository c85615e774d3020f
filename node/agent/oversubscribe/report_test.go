package oversubscribe

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The report keeps fine-grained samples for the last hour and coarse samples for the day before that. Older samples are
// dropped.
func TestReportKeepsOneDay(t *testing.T) {
	var l Oversubscriber
	b := &l.published
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for s := range 30 * 3600 {
		b.addSample(Sample{At: began.Add(time.Duration(s) * time.Second)}, Violations{Count: uint64(s / 3600)})
	}
	if len(b.past) != pastKept || len(b.day) != dayKept || cap(b.day) > 2*dayKept {
		t.Fatalf("retained %d samples for the last hour and %d for the last day, want %d and %d",
			len(b.past), len(b.day), pastKept, dayKept)
	}
	r := l.Report()
	for i, m := range r.Past[1:] {
		if gap := m.At.Sub(r.Past[i].At); gap < pastEvery || gap > dayEvery+pastEvery {
			t.Fatalf("the gap between samples %d and %d is %v, want %v to %v",
				i, i+1, gap, pastEvery, dayEvery+pastEvery)
		}
	}
	if back := r.Now.At.Sub(r.Past[0].At); back < 24*time.Hour || back > 26*time.Hour {
		t.Errorf("the history covers %v, want 24 to 26 hours", back)
	}
	if hour := r.Since(r.Now.At.Add(-time.Hour)); len(hour.Past) != pastKept {
		t.Errorf("got %d samples for the last hour, want %d", len(hour.Past), pastKept)
	}
	if m := r.Past[len(r.Past)-1]; m.Violations != 29 {
		t.Errorf("the last sample has %d violations, want 29", m.Violations)
	}
}

// A damaged history file is renamed and kept. Its intact entries are used, and the agent keeps running.
func TestDamagedHistoryIsRenamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t).ready()
		defer r.end()
		text := `{"muster_usage_history":1}` + "\n" + `{"id":"whole","last":"1999-12-31T12:00:00Z","use":{"Task":"t","CPUsLimit":1},"steps":[[1,1,1,1]],"ended":true}` + "\n" + `{"id":"torn","st`
		file := r.file()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		l := r.oversubscribe(&fakeMachine{began: time.Now()}, Config{})
		r.settle()
		if kept, err := os.ReadFile(file + ".unread"); err != nil || string(kept) != text {
			t.Errorf("the renamed history file contains %q (error %v), want %q", kept, err, text)
		}
		var out strings.Builder
		if err := l.History().WriteCSV(&out, "n"); err != nil || !strings.Contains(out.String(), "t/whole,n,946641600,1,1,1,0") {
			t.Errorf("WriteCSV() wrote %q (error %v), want a row for task t/whole", out.String(), err)
		}
	})
}

func TestThinSpreadsSamplesEvenly(t *testing.T) {
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var r Report
	for i := range 100 {
		r.Past = append(r.Past, Sample{At: began.Add(time.Duration(i) * time.Minute)})
	}
	for _, points := range []int{1, 7, 99, 100, 1000} {
		thin := r.Downsample(points).Past
		if len(thin) != min(points, 100) || !thin[len(thin)-1].At.Equal(r.Past[99].At) {
			t.Errorf("Downsample(%d) returned %d samples, want %d that end with the latest one",
				points, len(thin), min(points, 100))
		}
	}
	r.Past[0].At = began.AddDate(1, 0, 0) // the clock was set back after this sample
	if thin := r.Downsample(10).Past; len(thin) == 0 {
		t.Error("Downsample() returned no samples after the clock was set back, want some")
	}
	if len((Report{}).Downsample(5).Past) != 0 {
		t.Error("Downsample() of an empty report returned samples, want none")
	}
}
