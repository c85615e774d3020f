package main

import (
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"muster/deploy/faults/history"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestUnexplainedLeaderChangesAreReported(t *testing.T) {
	second := time.Second
	leads := func(at time.Duration, node int, term uint64) history.Record {
		return history.Record{At: at, Sight: &history.LeaderObservation{Leads: node, Term: term}}
	}
	fault := func(at time.Duration, kind string, over bool, nodes ...int) history.Record {
		return history.Record{At: at, Fault: &history.Fault{Kind: kind, Nodes: nodes, Over: over, Trip: 50 * time.Millisecond}}
	}
	offered := func(at time.Duration, master string) history.Record {
		return history.Record{At: at, Offered: &history.Offered{Framework: "f", Master: master}}
	}
	got := leaderships([]history.Record{
		leads(0, 0, 2), offered(0, "a"),
		fault(20*second, "kill", false, 0), leads(21*second, 1, 3), offered(22*second, "b"), fault(23*second, "kill", true, 0),
		leads(50*second, 2, 4), offered(50*second, "c"),
		fault(80*second, "kill", false, 1), fault(81*second, "cut", false, 0), leads(82*second, 2, 5), // the leader has lost both other voters
		leads(83*second, -1, 6), offered(83*second, "d"),
	})
	if !strings.HasPrefix(got, "leaders: 3 changes; without a fault at 50s, from node 1 to 2 in term 4\n") {
		t.Error(got)
	}
	if !strings.HasSuffix(got, "after kill of the leader, with the others 50ms apart: 2.00 s, at most 2.00 s (1 times)") {
		t.Error(got)
	}
}
