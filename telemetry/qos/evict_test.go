package qos

import (
	"math"
	"testing"
	"time"
)

// stepUntil repeats a sample, and returns the last decision.
func stepUntil(c *Controller, l *Sample, end time.Duration) (d Decision) {
	for l.Window = 100 * time.Millisecond; l.At < end; {
		l.At += l.Window
		d = c.Step(*l)
	}
	return d
}

func TestEvictedTaskIsUnrestrictedForALimitedTime(t *testing.T) {
	c, l := New(Config{}), &Sample{
		Capacity: 4, NonRevocable: []NonRevocable{{ID: "web", CPUs: 1, Waited: 30 * time.Millisecond}},
		Revocable: []Revocable{{ID: "batch", Request: 1, CPUs: 1}},
	}
	if got := stepUntil(c, l, 5*time.Second).Targets[0]; !got.Frozen {
		t.Fatalf("before the eviction: got %+v, want it frozen", got)
	}
	l.Revocable[0].Evicted = true
	want := Target{ID: "batch", CPUs: math.Inf(1), Evict: true, Expedite: true}
	if got := stepUntil(c, l, l.At+exitTime).Targets[0]; got != want {
		t.Errorf("after the eviction: got %+v, want %+v", got, want)
	}
	if got := stepUntil(c, l, l.At+5*time.Second).Targets[0]; !got.Frozen || got.Expedite {
		t.Errorf("in a longer grace period: got %+v, want it frozen", got)
	}
}

func TestMemoryOfAnEvictedTaskCountsAsFreed(t *testing.T) {
	l := &Sample{Capacity: 4, MemTotal: 1000 << 20, MemUsed: 750 << 20, Revocable: []Revocable{
		{ID: "old", Order: 1, Mem: 100 << 20}, {ID: "young", Order: 2, Mem: 100 << 20},
	}}
	if got := stepUntil(New(Config{}), l, time.Minute).Targets; got[0].Evict || !got[1].Evict {
		t.Errorf("got %+v, want only the younger task evicted", got)
	}
}
