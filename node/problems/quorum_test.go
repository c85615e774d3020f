package problems

import (
	"slices"
	"strings"
	"testing"
)

// members reads nodes of the form NAME@LAN:ROLE,FLAG,….
func members(text string) *Snapshot {
	s := &Snapshot{Name: "c", HasDNSName: true}
	for node := range strings.FieldsSeq(text) {
		node, rest, _ := strings.Cut(node, ":")
		name, lan, _ := strings.Cut(node, "@")
		flags := strings.Split(rest, ",")
		n := Node{Peer: "peer-" + name, Name: name, Role: flags[0], State: "up", Placement: Placement{
			LAN: lan, Relayed: slices.Contains(flags, "nat"), ServesClients: slices.Contains(flags, "api"),
			CannotVote: slices.Contains(flags, "faulty"), Temporary: slices.Contains(flags, "temporary"),
		}}
		if slices.Contains(flags, "zone") {
			n.Zone = lan
		}
		if slices.Contains(flags, "shops") {
			n.Pool = "shops"
		}
		s.Nodes = append(s.Nodes, n)
	}
	return s
}

func TestVoterThatNoOtherSiteCanDialDoesNotCount(t *testing.T) {
	const shops = " s@y:worker,nat t@z:worker,nat"
	both := Report{Unlinked: []string{"peer-b", "peer-c"}}
	for _, c := range []struct {
		name, nodes string
		reports     map[string]Report
		dependsOnA  bool
	}{
		{"no advertise_ip", "a@x:leader,api b@x:voter,api,nat c@x:voter,api,nat" + shops, nil, true},
		{
			"outdated advertise_ip", "a@x:leader,api b@x:voter,api c@x:voter,api" + shops,
			map[string]Report{"peer-a": {}, "peer-b": {}, "peer-s": both, "peer-t": both}, true,
		},
		{
			"one restricted site", "a@x:leader,api b@x:voter,api c@x:voter,api" + shops,
			map[string]Report{"peer-a": {}, "peer-s": both, "peer-t": {}}, false,
		},
	} {
		s := members(c.nodes)
		s.Reports = c.reports
		found := Find(s)
		at := slices.IndexFunc(found, func(p Problem) bool { return p.Kind == SinglePointOfFailure })
		if (at >= 0) != c.dependsOnA {
			t.Errorf("%s: got %s", c.name, brief(found))
		} else if at >= 0 && !strings.Contains(found[at].Remedy, "make b, c reachable from other sites: "+checkAddress) {
			t.Errorf("%s: got the remedy %q", c.name, found[at].Remedy)
		}
	}
}

func TestToleranceNamesTheFailureAndItsRemedy(t *testing.T) {
	for _, c := range []struct{ nodes, found, has, lacks string }{
		{"a@x:leader,api b@x:voter,api c@x:voter,api w@x:worker", "", "", ""},
		{"a@x:leader b:voter c:voter", "", "", ""}, // several nodes on one machine
		{"a@x:leader,api s@y:worker,nat t@z:worker,nat", "single_voter:c", "cannot reach the API", "promote"},
		{"a@x:leader,api", "single_voter:c", "only a snapshot", ""},
		{"a@x:leader b@x:standby w@x:worker", "single_voter:c", "`muster node promote w`", "only a snapshot"},
		{"a@x:leader b@x:standby w@x:worker,shops", "single_voter:c", "`muster token create --role any`", "promote"},
		{"a@x:leader b@x:standby w@x:worker,temporary", "single_voter:c", "`muster token create --role any`", "promote"},
		{"a@x:leader,api B@x:voter c@x:voter", "single_point_of_failure:a", "set api-b --node B api=0.0.0.0:5050`", ""},
		{"a@x:leader,api s@y:voter,nat,api t@z:voter,nat,api", "single_point_of_failure:a", "last relay", "promote"},
		{"a@x:leader,api s@y:voter,nat t@z:voter,nat", "single_point_of_failure:a", "create --role any`", ""},
		{"a@x:leader s@y:voter,nat t@z:voter,nat", "single_point_of_failure:a", "`muster token create`", ""},
		{"a@x:leader,api s@y:voter,nat t@z:voter,nat w@w:worker", "single_point_of_failure:a", "promote w`", "relay"},
		{"a@x:leader,api b@x:voter,api c@x:voter,api s@y:worker,nat", "voters_in_one_zone:c", "without site x", ""},
		{"a@x:leader,zone b@x:voter,zone c@y:voter,zone", "voters_in_one_zone:c", "without zone x", ""},
		{"a@x:leader b@x:worker s@y:voter,nat t@z:voter,nat", "single_point_of_failure:site x", "at another site", ""},
		{"a:leader b:voter c:voter,faulty", "quorum_at_risk:c", "unable to vote: c; the quorum is lost if a or b fails", ""},
	} {
		s := members(c.nodes)
		found, text := Find(s), ""
		for _, p := range found {
			text += p.Cause + "\n" + p.Remedy + "\n"
			if p.Kind != QuorumAtRisk && p.Severity != Info {
				t.Errorf("%s: %s would raise an alert after an upgrade", c.nodes, p.Kind)
			}
		}
		if brief(found) != c.found || !strings.Contains(text, c.has) || (c.lacks != "" && strings.Contains(text, c.lacks)) {
			t.Errorf("%s: got %s:\n%swant %s with %q and without %q", c.nodes, brief(found), text, c.found, c.has, c.lacks)
		}
		dependsOnMachine := c.found != "" && !strings.Contains(c.found, "zone") && !strings.Contains(c.found, "site")
		if slices.Contains(s.checks(), ToleranceCheck) == dependsOnMachine {
			t.Errorf("%s: the passed checks are %v", c.nodes, s.checks())
		}
	}
}
