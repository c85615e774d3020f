package cluster

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/cmd/muster/output"
	"muster/node/problems"
)

// lostMachine has a project whose node is down, and another one with many retained copies.
func lostMachine() *problems.Snapshot {
	s := &problems.Snapshot{Time: time.Now()}
	s.Nodes = []problems.Node{{Name: "n1", Peer: "p1", Agent: "a1", State: "unreachable"}}
	s.Services = []problems.Service{{
		ID: "/team/shop/db", ComposeName: "db", Condition: "down", Wanted: 1,
		Faults: []problems.Instance{{Agent: "a1", Host: "n1"}},
	}}
	s.GroupVolumes = map[string]bool{"/team/old/compose/wal": true, "/team/shop/@compose@files": true}
	s.Standbys = []problems.Standby{{Service: "/team/shop/db", Host: "n2", Time: s.Time, SourceDown: true}}
	s.DivergedCopies = []problems.DivergedCopy{{Service: "/team/shop/db", ID: "stranded"}}
	for volume := range s.GroupVolumes {
		for n := range shownPerKind + 1 {
			s.DivergedCopies = append(s.DivergedCopies, problems.DivergedCopy{Service: volume, ID: fmt.Sprint(n)})
			s.RepairedCopies = append(s.RepairedCopies, problems.RepairedCopy{Service: volume, ID: fmt.Sprint(n)})
		}
	}
	return s
}

func TestStatusHasOneEntryPerApplicationWithTheRecoveryFirst(t *testing.T) {
	for _, group := range []string{"", "/team"} {
		s := lostMachine()
		response, err := json.Marshal(problems.Filter{Group: group}.Select(s, problems.Find(s)))
		if err != nil {
			t.Fatal(err)
		}
		var list problems.List
		if err := json.Unmarshal(response, &list); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		c := statusCommand()
		c.SetOut(&out)
		if err := output.Show(c, list, func(p *output.Printer) { printProblems(p, list) }); err != nil {
			t.Fatal(err)
		}

		first, others, _ := strings.Cut(out.String(), "\n\n")
		firstCommand := strings.Split(first, "`")[1]
		if !strings.HasPrefix(first, "critical  Application /team/shop has") ||
			firstCommand != "muster volume recover /team/shop/db --index 0" ||
			!strings.Contains(first, "muster volume backup stranded") {
			t.Errorf("group %q: the first entry is\n%s", group, first)
		}
		if strings.Count(others, "Application") != 1 || strings.Contains(others, "Service /team/shop") ||
			strings.Count(others, "muster volume backup") != shownPerKind+1 ||
			!strings.Contains(others, "\n2 more are not shown") {
			t.Errorf("group %q: the other entries are\n%s", group, others)
		}
	}
}
