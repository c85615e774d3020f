package problems

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// fleet returns shops whose global service /retail/till has the given state everywhere.
func fleet(size int, nodeState string, i Instance) *Snapshot {
	s, till := &Snapshot{Time: start}, Service{ID: "/retail/till", Global: true, Condition: "degraded", Ready: 1, Wanted: size + 1}
	for n := range size {
		i.Agent = fmt.Sprint("agent", n)
		s.Nodes = append(s.Nodes, Node{Peer: fmt.Sprint("peer", n), Agent: i.Agent, Name: fmt.Sprint("shop", n), State: nodeState})
		till.Faults = append(till.Faults, i)
	}
	s.Services = []Service{till}
	return s
}

func summaries(list List) string {
	var all []string
	for _, g := range list.Groups {
		all = append(all, g.Summary)
	}
	return strings.Join(all, "; ")
}

func TestEachFailingNodeIsAProblem(t *testing.T) {
	for size, want := range map[int]string{
		2:   "Service /retail/till keeps crashing on shop0; Service /retail/till keeps crashing on shop1",
		500: "Service /retail/till keeps crashing on 500 nodes",
	} {
		s := fleet(size, "up", Instance{LastCrash: Crash{Time: start, Repeated: true}})
		list, named := Filter{}.Select(s, new(Tracker).Update(s)), 0
		for _, g := range list.Groups {
			named += len(g.Nodes)
		}
		if got := summaries(list); got != want || named != size || list.Counts[Critical] != size {
			t.Errorf("%d nodes: got %q, %d names and %v", size, got, named, list.Counts)
		}
	}
}

func TestOfflineNodeIsOneProblem(t *testing.T) {
	s := fleet(5, "silent", Instance{Fault: "unhealthy"})
	s.Services = append(s.Services, Service{ID: "/db", Condition: "down", Wanted: 1, Faults: []Instance{{Agent: "agent3"}}})
	list := Filter{}.Select(s, Find(s))
	if got := summaries(list); got != "5 nodes are unresponsive" || !strings.HasSuffix(list.Groups[0].Cause, "down: /db") {
		t.Errorf("got %+v", list.Groups)
	}
	if got := brief(list.Problems[5:]); got != "service_down:/db service_degraded:/retail/till" {
		t.Errorf("scripts get %q", got)
	}
	if list.Counts[Critical]-list.Secondary[Critical] != 5 || list.Counts[Warning] != list.Secondary[Warning] {
		t.Errorf("the counts %v without %v differ from the groups", list.Counts, list.Secondary)
	}
	if got := summaries(Filter{Group: "/retail"}.Select(s, Find(s))); got != "Service /retail/till is degraded" {
		t.Errorf("a user who sees no nodes gets %q", got)
	}
	s.Services[1].Wanted = 2
	if got := summaries(Filter{}.Select(s, Find(s))); !strings.Contains(got, "/db is down") {
		t.Errorf("with an instance that no offline node explains: got %q", got)
	}
}

func TestSilenceMarksOnlyMatchingProblems(t *testing.T) {
	for _, c := range []struct {
		Silence
		want int
	}{
		{Silence{Kind: ServiceDegraded}, 3}, {Silence{Kind: NodeDown}, 0}, {Silence{Service: "/retail"}, 3},
		{Silence{Service: "/retail/till"}, 3}, {Silence{Service: "/retail/till/"}, 0}, {Silence{Service: "/ret"}, 0},
		{Silence{Nodes: map[string]bool{"peer1": true}}, 1}, {Silence{Nodes: map[string]bool{}}, 0},
	} {
		s, got := fleet(3, "up", Instance{Fault: "unhealthy"}), 0
		c.SilenceMark = SilenceMark{"a", start.Add(time.Hour)}
		s.Silences = []Silence{c.Silence, {SilenceMark: SilenceMark{"expired", start}}}
		for _, p := range new(Tracker).Update(s) {
			if p.Silence.ID != "" {
				got++
			}
		}
		if got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestRemedyOfOneShopSparesTheOthers(t *testing.T) {
	for want, i := range map[string]Instance{
		"`muster task stop till.1`": {Fault: "unhealthy", Task: "till.1"},
		"restarts by itself":        {LastCrash: Crash{Time: start, Repeated: true}},
		"restart all instances":     {Fault: "its instance has exited"}, // no command starts only that one
	} {
		if got := new(Tracker).Update(fleet(1, "up", i)); len(got) != 1 || !strings.Contains(got[0].Remedy, want) {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
}

func TestUpdateIsNotBlamedForAShopThatWasAlreadyCrashing(t *testing.T) {
	s, tracker := fleet(1, "up", Instance{WasBroken: true}), new(Tracker)
	s.Services[0].Repair.StableIsDefault = true
	var got []Problem
	for _, crash := range []Crash{{Time: start, Repeated: true}, {}, {Time: start.Add(70 * time.Second), Repeated: true}} {
		s.Time, s.Services[0].Faults[0].LastCrash = s.Time.Add(30*time.Second), crash
		got = tracker.Update(s)
	}
	if len(got) != 1 || !got[0].Since.Equal(start) || strings.Contains(got[0].Remedy, "rollback") {
		t.Errorf("got %+v", got)
	}
}

func TestPlannedRestartIsOnlyANotice(t *testing.T) {
	s := fleet(2, "silent", Instance{})
	s.Services, s.Restarting = nil, map[string]bool{"peer0": true}
	if got := Find(s); len(got) != 2 || got[0].Severity != Critical || got[1].Severity != Info || got[1].Node != "shop0" {
		t.Errorf("got %+v", got)
	}
}
