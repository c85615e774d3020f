package view

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// The test compares a table with a map after random changes, and checks that clones do not change.
func TestTableBehavesAsOrderedMap(t *testing.T) {
	r := rand.New(rand.NewPCG(4, 4))
	type pair struct {
		table table[string, int]
		want  map[string]int
	}
	var clones []pair
	var tab table[string, int]
	want, o := map[string]int{}, new(owner)
	for i := 1; i <= 20_000; i++ {
		growing := i/4000%2 == 0
		k := fmt.Sprint(r.IntN(3000))
		if r.IntN(4) > 0 == growing {
			tab.set(o, k, i)
			want[k] = i
		} else {
			tab.delete(o, k)
			delete(want, k)
		}
		if v, ok := tab.get(k); v != want[k] || ok != (v != 0) {
			t.Fatalf("step %d: %q is %d, %t; want %d", i, k, v, ok, want[k])
		}
		if r.IntN(1000) == 0 {
			clones = append(clones, pair{tab, maps.Clone(want)})
			o = new(owner)
		}
	}
	for i, c := range append(clones, pair{tab, want}) {
		keys := slices.Sorted(maps.Keys(c.want))
		if !slices.Equal(c.table.keys(), keys) || c.table.size != len(keys) {
			t.Fatalf("table %d has the wrong keys", i)
		}
		for j, v := range c.table.values() {
			if v != c.want[keys[j]] {
				t.Fatalf("table %d: %q is %d, want %d", i, keys[j], v, c.want[keys[j]])
			}
		}
		short := 0
		for list := range c.table.lists {
			if len(list) == 0 || len(list) > runLength {
				t.Fatalf("table %d has a run of %d elements, want 1 to %d", i, len(list), runLength)
			}
			if len(list) <= runLength/4 {
				short++
			}
		}
		if short > 1+len(c.table.runs)/2 {
			t.Errorf("table %d has too many short runs: %d of %d", i, short, len(c.table.runs))
		}
	}
}

// After two changes to a table, only the two affected chunks may have been copied. The table must still share all other
// chunks with its clone.
func TestChangeAfterCloneCopiesOneRun(t *testing.T) {
	var tab table[string, int]
	o := new(owner)
	for i := range 10_000 {
		tab.set(o, fmt.Sprintf("%05d", i), i)
	}
	clone := tab
	o = new(owner)
	tab.set(o, "05000", -1)
	tab.delete(o, "07000")
	shared := 0
	for i, r := range tab.runs {
		if r == clone.runs[i] {
			shared++
		}
	}
	if n := len(clone.runs); n != 10_000/runLength+1 || shared != n-2 {
		t.Errorf("the clone shares %d of its %d runs with the original, want all but two", shared, n)
	}
}

func TestReplacingAValueAfterCloneCopiesNoKeys(t *testing.T) {
	var tab table[string, int]
	tab.set(new(owner), "a", 1)
	clone, o := tab, new(owner)
	tab.set(o, "a", 2)
	if &tab.runs[0].keys[0] != &clone.runs[0].keys[0] {
		t.Error("the keys were copied")
	}
	tab.delete(o, "a")
	if v, _ := clone.get("a"); v != 1 {
		t.Errorf("the clone has %d, want 1", v)
	}
}
