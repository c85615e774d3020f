package doctor

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"muster/cmd/muster/doctor/findings"
	"muster/cmd/muster/output"
	"muster/node/peers"
	"muster/node/problems"
)

func TestProblemsReplaceThePassedChecks(t *testing.T) {
	s := &problems.Snapshot{}
	s.Schedulers = []problems.Scheduler{{Name: "services"}}
	s.Services = []problems.Service{{ID: "/web", Condition: "down"}}
	s.Nodes = []problems.Node{{Peer: "me"}, {Peer: "other"}, {Peer: "lost", Name: "lost", State: "silent"}}
	broken := problems.Report{Network: problems.Network{Faults: []problems.NetworkFault{{Failed: true}}}}
	s.Reports = map[string]problems.Report{"me": broken, "other": broken}
	var got []string
	for _, f := range mergeProblems(nil, problems.Filter{}.Select(s, problems.Find(s)), "me") {
		got = append(got, f.Check+" "+string(f.Verdict))
	}
	const want = "clocks ok, jobs ok, network trouble, network warning, nodes warning, services warning"
	if strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}

func TestDoctorSuggestsBootstrapWhenNoMemberResponds(t *testing.T) {
	self := peers.NodeView{Name: "me", Alive: true, Self: true}
	if f := examineMembers(peers.NodesView{Leader: "me", Nodes: []peers.NodeView{self}}); f.Verdict != fine {
		t.Errorf("finding for a single-member cluster = %+v, want no problem", f)
	}
	if f := examineMembers(peers.NodesView{Nodes: []peers.NodeView{self}}); f.Verdict != trouble || !strings.Contains(f.Do, "bootstrap") {
		t.Errorf("finding for a node that the others have left = %+v, want a failure that mentions bootstrap", f)
	}
	if f := examineMembers(peers.NodesView{Nodes: []peers.NodeView{self, {Name: "b"}, {Peer: "c"}}}); !strings.Contains(f.What, "(b, c)") || !strings.Contains(f.Do, "bootstrap") {
		t.Errorf("wrong finding for a node that was bootstrapped separately: %+v", f)
	}
	if f := examineMembers(peers.NodesView{Leader: "me", Nodes: []peers.NodeView{self, {Name: "b"}}}); f.Verdict != warning || !strings.HasSuffix(f.What, "1 of 2 members are unresponsive: b") {
		t.Errorf("finding for an unresponsive member = %+v, want a warning that names the member", f)
	}
}

// Recovering a partitioned node would undo the changes that the other nodes have made.
func TestDoctorDoesNotSuggestRecoveryWhenPartitioned(t *testing.T) {
	nodes := func(alive ...bool) (v peers.NodesView) {
		for i, a := range alive {
			v.Nodes = append(v.Nodes, peers.NodeView{Alive: a, Self: i == 0})
		}
		return v
	}
	for name, c := range map[string]struct {
		view peers.NodesView
		want string
	}{
		"no other member responds":   {nodes(true, false, false), "on another member"},
		"some other members respond": {nodes(true, true, false, false), "only after confirming"},
		"there are no others":        {nodes(true), "start the unresponsive voters"},
	} {
		f := leaderless(c.view)
		if f.Verdict != trouble || !strings.Contains(f.Do, c.want) || name == "no other member responds" && strings.Contains(f.Do, "recover") {
			t.Errorf("%s: %+v", name, f)
		}
	}
}

func TestDoctorReportsOverdueSnapshots(t *testing.T) {
	for _, c := range []struct {
		overdue time.Duration
		oneDisk bool
		want    verdict
	}{{0, false, fine}, {10 * time.Second, false, fine}, {time.Hour, true, trouble}, {0, true, warning}} {
		if f := evaluateSnapshots(c.overdue, c.oneDisk); f.Verdict != c.want || (f.Do == "") != (c.want == fine) {
			t.Errorf("%v overdue: %+v", c.overdue, f)
		}
	}
}

func TestTableUsesLabelsAndJSONKeepsItsValues(t *testing.T) {
	found := []finding{{Check: "rights", Verdict: trouble, What: "x"}, {Check: "secrecy", Verdict: fine, What: "y"}}
	var table strings.Builder
	findings.Print(&output.Printer{W: &table}, found)
	if got := strings.Join(strings.Fields(table.String()), " "); got != "CHECK STATUS FINDING privileges failed x encryption ok y" {
		t.Errorf("unexpected table: %s", got)
	}
	if got, err := json.Marshal(found[0]); err != nil || string(got) != `{"check":"rights","verdict":"trouble","what":"x"}` {
		t.Errorf("unexpected JSON: %s, %v", got, err)
	}
}

func TestRejectedNodeDoesNotReportValidMembership(t *testing.T) {
	members := examineMembers(peers.NodesView{Nodes: []peers.NodeView{{Self: true, Alive: true}, {Name: "a", Refuses: "retired"}}})
	got := withoutRejectedMembership([]finding{{Check: "membership", Verdict: fine}, members})
	if len(got) != 1 || !strings.Contains(got[0].What, "retired") {
		t.Errorf("got %+v, want only the rejection", got)
	}
}

func TestMixedNodeDataDoesNotChangeTheExitCode(t *testing.T) {
	s := &problems.Snapshot{}
	s.Nodes = []problems.Node{{Peer: "me"}, {Peer: "other"}}
	s.Services = []problems.Service{{ID: "/till", MixesData: true}}
	if found := problems.Find(s); len(found) != 1 || verdictOf(found[0], "me") != warning {
		t.Errorf("got %+v, want one warning", found)
	}
}
