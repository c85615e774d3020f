package traffic

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"
)

var noon = time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)

func observed(n int, class Class, latency time.Duration) (c Counts) {
	for range n {
		c.Observe(class, latency)
	}
	return c
}

func TestQuantilesInterpolateWithinBuckets(t *testing.T) {
	c := observed(90, 2, 7*time.Millisecond)
	c.Add(observed(8, 2, 100*time.Millisecond))
	c.Add(observed(2, ClassOf(999), time.Hour))
	for q, want := range map[float64]float64{0.45: 0.0075, 0.94: 0.075, 0.99: 30} {
		if got := c.Quantile(q); math.Abs(got-want) > 1e-9 {
			t.Errorf("quantile %v is %v, want %v", q, got, want)
		}
	}
	if got := (Counts{}).Quantile(0.5); got != 0 {
		t.Errorf("the median of no requests is %v", got)
	}
}

func TestSummaryCoversTheLastHour(t *testing.T) {
	var h History
	add := func(version int, at time.Duration, c Counts) {
		h.Add(noon.Add(at), Entry{Key{"/web", "a.test", version}, noon.Add(at), c})
	}
	add(1, 0, observed(1000, 2, 0)) // too old
	add(1, 58*time.Minute, observed(60, ClientError, 0))
	add(2, 60*time.Minute, observed(120, 2, 0))
	add(2, 61*time.Minute, observed(60, ServerError, 0))

	s := h.Summary(noon.Add(61*time.Minute+30*time.Second), "/web")
	var got []string
	for _, r := range s.Routes {
		got = append(got, fmt.Sprint("v", r.Version, r.PerSecond, r.Requests, r.ClientErrors, r.ServerErrors))
	}
	for _, p := range s.History {
		got = append(got, fmt.Sprint(p.Time.Format("15:04 "), p.PerSecond))
	}
	want := []string{"v2 2 180 0 60", "v1 0 60 60 0", "12:58 1", "12:59 0", "13:00 2", "13:01 2"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if s := h.Summary(noon.Add(3*time.Hour), "/web"); len(s.Routes)+len(s.History) > 0 {
		t.Errorf("two hours later, got %+v", s)
	}
}

func TestHistoryIsBounded(t *testing.T) {
	var h History
	for i := range 500 {
		now := noon.Add(time.Duration(i) * time.Minute)
		for _, version := range []int{1, i + 2} {
			h.Add(now, Entry{Key{"/web", "a.test", version}, now, observed(1, 2, 0)})
		}
	}
	all := h.services["/web"]
	lasting := all[Key{"/web", "a.test", 1}]
	if len(all) != maxVersions || len(lasting.minutes) != Minutes || lasting.total.Requests() != 500 {
		t.Errorf("got %d series; the oldest has %d minutes and %+v", len(all), len(lasting.minutes), lasting.total)
	}
}

func TestBacklogMergesMinutesAndDropsTheOldest(t *testing.T) {
	var b Backlog
	row := Row{Counts: observed(1, 2, 0)}
	for second := range 2 * 3600 {
		b.Add(Batch{noon.Add(time.Duration(second) * time.Second), []Row{row}})
	}
	if got := b.Batches(); len(got) != Minutes || got[0].Start != noon.Add(time.Hour) || got[0].Rows[0].Requests() != 60 {
		t.Errorf("got %d batches, starting with %+v", len(got), got[0])
	}

	large := Batch{Start: noon.Add(2 * time.Hour)}
	for i := range MaxRows + 1 {
		row.Task = fmt.Sprint(i)
		large.Rows = append(large.Rows, row)
	}
	b.Add(large)
	if r := (Report{Batches: b.Batches()}); r.rows() != MaxRows || r.Validate() != nil {
		t.Errorf("got %d rows: %v", r.rows(), r.Validate())
	}
}

func TestInvalidReportsAreRejected(t *testing.T) {
	one := observed(1, 2, 0)
	withCounts := func(change func(*Counts)) Report {
		c := one
		change(&c)
		return Report{Batches: []Batch{{Rows: []Row{{Counts: c}}}}}
	}
	for name, r := range map[string]Report{
		"long session":    {Session: strings.Repeat("x", maxSessionBytes+1)},
		"many entries":    {History: slices.Repeat([]Entry{{Counts: one}}, maxEntries+1)},
		"many batches":    {Batches: make([]Batch, Minutes+1)},
		"many rows":       {Batches: []Batch{{Rows: slices.Repeat([]Row{{Counts: one}}, MaxRows+1)}}},
		"empty entry":     {History: []Entry{{}}},
		"untimed request": withCounts(func(c *Counts) { c.Classes[ServerError]++ }),
		"overflow":        withCounts(func(c *Counts) { c.Classes[2], c.Classes[3] = math.MaxUint64, 2 }),
		"latency":         withCounts(func(c *Counts) { c.Micros = math.MaxUint64 }),
	} {
		if r.Validate() == nil {
			t.Errorf("%s: the report is valid", name)
		}
	}
}

func FuzzValidReportsCanBeSummarized(f *testing.F) {
	f.Add(`{"history":[{"start":"2027-01-01T11:30:00Z","classes":[0,0,1],"latency":[1],"micros":5}]}`)
	f.Add(`{"history":[{"start":"9999-01-01T00:00:00Z","classes":[1],"latency":[0,1]},{"classes":[1],"latency":[1]}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		var r Report
		if json.Unmarshal([]byte(text), &r) != nil || r.Validate() != nil {
			return
		}
		var h History
		for _, e := range r.History {
			h.Restore(noon, e)
		}
		for _, id := range h.Services() {
			s := h.Summary(noon, id)
			if _, err := json.Marshal(s); err != nil || len(s.History) > Minutes {
				t.Errorf("got %d points: %v", len(s.History), err)
			}
		}
	})
}
