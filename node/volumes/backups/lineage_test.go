package backups

import (
	"errors"
	"testing"
)

func TestCombinedLineageDependsOnEveryVolume(t *testing.T) {
	const data, log, empty = "0aaaaaaaaaaaaaaa", "0bbbbbbbbbbbbbbb", "1ccccccccccccccc"
	both := CombineLineages([]string{data, log})
	if len(both) != len(data) || both[:1] != inferredPrefix || both != CombineLineages([]string{log, data}) {
		t.Errorf("got %s, want an inferred lineage that is the same in any order", both)
	}
	if got := CombineLineages([]string{data, empty}); got[:1] == inferredPrefix ||
		LineageOrigin(got)[1:] == LineageOrigin(both)[1:] {
		t.Errorf("got %s after one volume was replaced, want a lineage that is unrelated to %s", got, both)
	}
	if got := CombineLineages([]string{BranchLineage(data, "1"), BranchLineage(log, "2")}); got == both ||
		LineageOrigin(got) != LineageOrigin(both) {
		t.Errorf("got %s after a restore, want a branch of %s", got, both)
	}
}

func TestLatestRejectsBranchesWithTheSameSchedule(t *testing.T) {
	all := listOf("a ar")
	all[1].Time = all[0].Time
	if b, err := Latest(all, Query{}); !errors.Is(err, ErrAmbiguous) {
		t.Errorf("got %s, %v, want %v", b.Name(), err, ErrAmbiguous)
	}
}
