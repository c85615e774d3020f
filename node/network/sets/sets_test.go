package sets

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSetBehavesLikeAMap(t *testing.T) {
	var s Set[int]
	r, want := rand.New(rand.NewPCG(1, 1)), map[int]bool{}
	for range 2000 {
		added, removed := r.IntN(3*maxUnindexed), r.IntN(3*maxUnindexed)
		if s.Add(added) == want[added] {
			t.Fatalf("Add(%d) = %v", added, want[added])
		}
		want[added] = true
		if s.Remove(removed) != want[removed] {
			t.Fatalf("Remove(%d) = %v", removed, !want[removed])
		}
		delete(want, removed)
		if got := slices.Sorted(slices.Values(s.Items())); !slices.Equal(got, slices.Sorted(maps.Keys(want))) {
			t.Fatalf("got %v, want %v", got, want)
		}
	}
}
