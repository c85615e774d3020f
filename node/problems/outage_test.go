package problems

import (
	"strings"
	"testing"
)

func TestOutageIsDisplayedAsOneProblem(t *testing.T) {
	s := parse(t, `'outage': {'since': PAST, 'unresponsive': 4, 'agents': 5}, 'nodes': [
		{'peer': 'a', 'name': 'a', 'state': 'silent'}, {'peer': 'b', 'name': 'b', 'state': 'silent'},
		{'peer': 'c', 'name': 'c', 'state': 'silent'}, {'peer': 'd', 'name': 'd', 'state': 'silent'}]`)
	s.Nodes[3].Fault = MissedRotation
	list := Filter{}.Select(s, Find(s))
	if len(list.Groups) != 1 {
		t.Fatalf("got the groups %+v, want one", list.Groups)
	}
	if g := list.Groups[0]; g.Count != 4 || !strings.Contains(g.Cause, "4 of 5 nodes") ||
		!strings.Contains(g.Remedy, "--mark-unreachable") {
		t.Errorf("the group does not describe the outage: %+v", g)
	}
	if p := list.Problems[3]; !strings.Contains(p.Remedy, "muster join") {
		t.Errorf("the outage hides the remedy for a known cause: %+v", p)
	}
	if p := list.Problems[4]; p.Kind != NodeOutage || !p.Redundant() {
		t.Errorf("got %+v, want an outage that webhooks do not send", p)
	}
}

func TestOutageIsNotReportedAfterAllNodesHaveReturned(t *testing.T) {
	s := parse(t, `'outage': {'since': PAST, 'unresponsive': 8, 'agents': 10}, 'nodes': [{'peer': 'a', 'state': 'up'}]`)
	if got := brief(Find(s)); got != "" {
		t.Errorf("got %q, want no problems", got)
	}
}
