package doctor

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"muster/cmd/muster/output"
	"muster/node/apitypes"
	"muster/node/peers"
	"muster/p2p/identity"
)

func TestDoctorReportsClockSkew(t *testing.T) {
	at := func(peer string, ahead time.Duration) apitypes.ClockView {
		return apitypes.ClockView{Peer: identity.PeerID(peer), Node: peer, Time: time.Unix(1e9, 0).Add(ahead)}
	}
	for name, c := range map[string]struct {
		clocks []apitypes.ClockView
		want   string // empty if no warning is expected
	}{
		"alone":                     {[]apitypes.ClockView{at("me", 0)}, ""},
		"all agree":                 {[]apitypes.ClockView{at("me", 0), at("b", time.Second), at("c", 4*time.Second)}, ""},
		"this one is behind":        {[]apitypes.ClockView{at("me", -2*time.Hour), at("b", 0), at("c", 0)}, "the clock of this node is 2h0m0s behind the others"},
		"another is ahead":          {[]apitypes.ClockView{at("me", 0), at("b", time.Minute), at("c", 0)}, "the clock of b is 1m0s ahead of the others"},
		"the other of two is ahead": {[]apitypes.ClockView{at("b", time.Minute), at("me", 0)}, "the clock of b is 1m0s ahead of the others"},
	} {
		f := evaluateClocks("me", c.clocks)
		if (f.Verdict == fine) != (c.want == "") || !strings.Contains(f.What, c.want) {
			t.Errorf("%s: %s: %s", name, f.Verdict, f.What)
		}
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

func TestDoctorWarnsAboutUnannouncedLeader(t *testing.T) {
	a := apitypes.AnnouncedView{Node: "n1", Place: "zk://a:2181/mesos", Error: "no server answers"}
	if f := evaluateAnnounced(a); f.Verdict != warning || f.What != "n1 is the leader but is not announced at zk://a:2181/mesos: no server answers" || f.Do == "" {
		t.Errorf("%+v", f)
	}
	a.Kept = true
	if f := evaluateAnnounced(a); f.Verdict != fine || f.Do != "" {
		t.Errorf("%+v", f)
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

func TestDoctorReportsMixedVersions(t *testing.T) {
	nodes := []peers.NodeView{{Name: "a", Alive: true, Version: "2"}, {Name: "b", Alive: true, Version: "1"}, {Name: "c", Alive: true, Version: "2"}, {Name: "d", Version: "0"}}
	if f := evaluateVersions(nodes); len(f) != 1 || f[0].What != "version 1 on b; most nodes run 2" {
		t.Errorf("%+v", f)
	}
	if f := evaluateVersions(nodes[2:]); f != nil {
		t.Errorf("unexpected finding when all nodes run the same version: %+v", f)
	}
}

func TestTableUsesLabelsAndJSONKeepsItsValues(t *testing.T) {
	found := []finding{{Check: "rights", Verdict: trouble, What: "x"}, {Check: "secrecy", Verdict: fine, What: "y"}}
	var table strings.Builder
	printFindings(&output.Printer{W: &table}, found)
	if got := strings.Join(strings.Fields(table.String()), " "); got != "CHECK STATUS FINDING privileges failed x encryption ok y" {
		t.Errorf("unexpected table: %s", got)
	}
	if got, err := json.Marshal(found[0]); err != nil || string(got) != `{"check":"rights","verdict":"trouble","what":"x"}` {
		t.Errorf("unexpected JSON: %s, %v", got, err)
	}
}
