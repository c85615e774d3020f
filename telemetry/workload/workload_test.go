package workload

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

var midnight = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func on(day int, d Day) Day {
	d.From = midnight.AddDate(0, 0, day).Unix()
	d.To = d.From + 100
	return d
}

func TestRepeatedAndReorderedReportsAreCountedOnce(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	var truth, node, total History
	var reports []Day
	for i := range 100 {
		truth.Add(on(i/10, Day{Seconds: 1, CPUSeconds: float64(random.IntN(9)), PeakMem: random.Float64()}))
		reports = append(reports, truth...)
	}
	random.Shuffle(len(reports), func(i, j int) { reports[i], reports[j] = reports[j], reports[i] })
	for _, d := range reports {
		total.Add(node.Merge(d))
	}
	if !slices.Equal(total, truth) {
		t.Errorf("got %v, want %v", total, truth)
	}
}

func TestHistoryIsBounded(t *testing.T) {
	var h History
	for day := range 40 {
		d := on(day, Day{})
		sums, peaks := d.sums(), d.peaks()
		for _, v := range append(sums[:], peaks[:]...) {
			*v = 1e-5 / 3
		}
		h.Add(d)
	}
	if text, err := json.Marshal(h); err != nil || len(h) != 15 || len(text) > 12_000 {
		t.Errorf("got %d days in %d bytes, %v", len(h), len(text), err)
	}
	h[14].Seconds = -1
	for day, want := range map[int]int{23: 0, 39: 14, 52: 1, 53: 0} {
		if got := len(h.Retained(midnight.AddDate(0, 0, day))); got != want {
			t.Errorf("day %d: %d days are retained, want %d", day, got, want)
		}
	}
}

func TestRecommendation(t *testing.T) {
	for _, c := range []struct {
		day          Day
		target, want Resources
	}{
		{Day{}, Resources{}, Resources{0.01, 32}},
		{Day{BusyCPUs: 0.5, PeakCPUs: 2, PeakMem: 855}, Resources{}, Resources{0.6, 1072}},
		{Day{Seconds: 10, CPUSeconds: 10, PeakMem: 128, OOMLimit: 128}, Resources{}, Resources{1.2, 256}},
		{Day{BusyCPUs: 0.5, PeakMem: 64}, Resources{0.5, 0.5}, Resources{1, 128}},
	} {
		if got := c.day.Recommend(c.target); got != c.want {
			t.Errorf("%+v: got %v, want %v", c.day, got, c.want)
		}
	}
}

func TestUnreportedPeakStaysBelowTheRecommendation(t *testing.T) {
	for known := 0.1; known < 1e6; known *= 1.3 {
		stored, peak := Day{PeakMem: known}, known
		for range 2 { // the node may not have reported it, and the leader may not have stored it
			for base := (Day{PeakMem: peak}); !(Day{PeakMem: peak}).NeedsMoreMemory(base); {
				peak *= 1.01
			}
		}
		if got := stored.Recommend(Resources{}).Mem; got < peak {
			t.Errorf("recommended %v with a peak of %v", got, peak)
		}
	}
}

func TestBusyLevelIsReachedForAnHourOfTheDay(t *testing.T) {
	var b BusySteps
	for step := range 100 {
		b.Observe(midnight.Add(time.Duration(step)*Step), float64(100-step))
	}
	if got := b.Observe(midnight.Add(23*time.Hour), 0); got != 89 {
		t.Errorf("got %v, want the twelfth highest value", got)
	}
	if got := b.Observe(midnight.Add(24*time.Hour), 500); got != 0 {
		t.Errorf("got %v on the next day, want 0", got)
	}
}

func TestContentionMustBeLargeAndLasting(t *testing.T) {
	causes := map[string]time.Duration{"/hog": 3 * time.Second, "/other": time.Second}
	starved := Day{CPUSeconds: 0.25, WaitedSeconds: 0.25}
	var c ContentionDetector
	for _, phase := range []struct {
		name    string
		seconds int
		usage   Day
		causes  map[string]time.Duration
		want    Contention
	}{
		{"nearly idle", 90, Day{CPUSeconds: 0.001, WaitedSeconds: 0.01}, causes, Contention{}},
		{"short waits", 90, Day{CPUSeconds: 0.875, WaitedSeconds: 0.125}, causes, Contention{}},
		{"without eBPF", 90, starved, nil, Contention{}},
		{"a burst", 45, starved, causes, Contention{}},
		{"a minute", 15, starved, causes, Contention{Share: 0.5, Behind: "/hog", BehindShare: 0.75}},
		{"throttled", 15, Day{CPUSeconds: 0.875, ThrottledSeconds: 0.125}, nil, Contention{Throttled: true, Share: 0.125}},
		{"recovered", 15, Day{CPUSeconds: 1}, nil, Contention{}},
	} {
		for range phase.seconds {
			phase.usage.Seconds = 1
			c.Add(phase.usage, phase.causes)
		}
		if got, found := c.Current(); found != (phase.want != Contention{}) || found && got != phase.want {
			t.Errorf("%s: got %+v, %v", phase.name, got, found)
		}
	}
}
