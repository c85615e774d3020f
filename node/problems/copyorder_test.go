package problems

import (
	"testing"
	"time"
)

func TestNewestUnsavedWritesAreListedFirst(t *testing.T) {
	var s Snapshot
	s.DivergedCopies = []DivergedCopy{
		{Service: "/shop/cache", ID: "a", Time: time.Unix(1, 0)},
		{Service: "/shop/db", ID: "b", Time: time.Unix(2, 0)},
		{Service: "/shop/db", ID: "c", Time: time.Unix(3, 0)},
	}
	var f findings
	f.checkCopies(&s)

	order := ""
	for _, p := range sortProblems(f) {
		order += p.part
	}
	if order != "cba" {
		t.Errorf("got the order %q, want cba", order)
	}
}

func TestConflictsOfAProjectShareOneEntry(t *testing.T) {
	var s Snapshot
	s.Services = []Service{{ID: "/shop/db", ComposeName: "db"}, {ID: "/shop/web", ComposeName: "web"}}
	s.Differences = []Difference{{ID: "a", Owner: "/shop/db"}, {ID: "b", Owner: "/shop/web"}, {ID: "c"}}
	var f findings
	for _, d := range s.Differences {
		f.add(RecoveryDifference, d.ID, "")
	}
	f.assignApplications(&s)

	if entries, _ := (List{Groups: GroupProblems(f)}).Entries(); len(entries) != 2 {
		t.Errorf("got %+v, want the project and the other difference", entries)
	}
}
