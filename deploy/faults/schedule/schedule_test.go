package schedule

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestSameSeedGivesSameSchedule(t *testing.T) {
	cfg := Config{Nodes: 5, Duration: 10 * time.Minute}
	a, b, c := New(7, cfg), New(7, cfg), New(8, cfg)
	if !reflect.DeepEqual(a, b) {
		t.Error("the same seed produced different schedules")
	}
	if reflect.DeepEqual(a, c) {
		t.Error("different seeds produced the same schedule")
	}
}

func TestEveryFaultKindOccurs(t *testing.T) {
	seen := map[Kind]int{}
	for _, e := range New(1, Config{Nodes: 5, Duration: time.Hour}) {
		seen[e.Kind]++
	}
	for _, k := range All {
		if seen[k] == 0 {
			t.Errorf("no %s fault was scheduled within an hour", k)
		}
	}
	t.Log(seen)
}

func TestFaultsEndInTimeAndDoNotConflict(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cfg := Config{Nodes: rapid.IntRange(1, 7).Draw(t, "nodes"), Duration: time.Duration(rapid.IntRange(1, 600).Draw(t, "seconds")) * time.Second}
		events := New(rapid.Uint64().Draw(t, "seed"), cfg)
		for i, e := range events {
			if e.End() > cfg.Duration || len(e.Nodes) == 0 || !slices.IsSorted(e.Nodes) || e.Nodes[len(e.Nodes)-1] >= cfg.Nodes {
				t.Fatalf("%v", e)
			}
			for at := e.At; at <= e.End(); at += time.Second {
				if at%(stretch+rest) > stretch {
					t.Fatalf("fault %v is scheduled during a period that should be free of faults", e)
				}
			}
			for _, o := range events[:i] {
				both := slices.ContainsFunc(e.Nodes, func(n int) bool { return slices.Contains(o.Nodes, n) })
				if o.End() >= e.At && (both && e.Kind.process() && o.Kind.process() || e.Kind.path() && o.Kind.path()) {
					t.Fatalf("%v during %v", e, o)
				}
			}
		}
		steps := Steps(events)
		if !slices.IsSortedFunc(steps, func(a, b Step) int { return int(a.At - b.At) }) {
			t.Fatal("the schedule's steps are not sorted by time")
		}
	})
}

func TestUpgradeHasOneStepPerNode(t *testing.T) {
	var turns []int
	for _, s := range Steps([]Event{{At: time.Second, Kind: Upgrade, Nodes: []int{0, 1, 2}, Duration: 3 * turn}}) {
		turns = append(turns, s.Node)
		if s.EndsFault {
			t.Error("an upgrade has a step that ends the fault, want none")
		}
	}
	if !slices.Equal(turns, []int{0, 1, 2}) {
		t.Error(turns)
	}
}

func TestKindsAreParsed(t *testing.T) {
	kinds, err := Parse("kill,cut")
	if err != nil || !slices.Equal(kinds, []Kind{Kill, Partition}) {
		t.Error(kinds, err)
	}
	if _, err := Parse("kill,flood"); err == nil {
		t.Error("an unknown fault kind was accepted")
	}
}
