package services

import (
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
)

func TestAdoptedGlobalTaskRunsOnUnmatchedNodeUntilResolved(t *testing.T) {
	rename := func(w moveWorld, host string) {
		w.steps("nodes a")
		w.members[0].Info.Hostname = &host
		w.steps("wait 5s")
	}
	for name, resolve := range map[string]func(moveWorld){
		"discarded": func(w moveWorld) {
			_, err := w.s.ResolveDifference(w.now, recovery.DifferenceID(recovery.UnmatchedNode, "/till"), false, nil)
			w.must(err)
		},
		"excluded after a match": func(w moveWorld) {
			rename(w, "shop")
			rename(w, "a")
		},
		"in another pool": func(w moveWorld) { w.steps(`change /till force :: {"pools":["other"]}`) },
	} {
		t.Run(name, func(t *testing.T) {
			w := moveWorld{newWorld(t)}
			w.steps("nodes a", `run :: {"id":"/till","cmd":"1","mode":"global","constraints":[["hostname","IS","shop"]]}`)
			w.recoverState()
			id := placement.InstanceID("/till", w.s.driver.UUID())
			i := &Instance{Service: "/till", Task: placement.TaskID(id, 1), Agent: "agent-a", Host: "a", State: "TASK_RUNNING"}
			w.s.recordSighting(w.now, &recovery.Sighting{Instance: i, Verdict: recovery.Undecided, InUse: true})
			if got := w.steps("wait 5s", "lead", "wait 5s"); strings.Contains(got, "kill") || w.s.instance(id).Spare {
				t.Fatalf("the task was stopped:\n%s", got)
			}
			if resolve(w); !w.s.instance(id).Spare {
				t.Error("the task still runs")
			}
		})
	}
}

func TestAdoptedGlobalTaskSurvivesLostPoolChangeButDoesNotRestart(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes a", `run :: {"id":"/till","cmd":"1","mode":"global","pools":["shops"]}`)
	w.recoverState()
	id := placement.InstanceID("/till", w.s.driver.UUID())
	i := &Instance{Service: "/till", Task: placement.TaskID(id, 1), Agent: "agent-a", Host: "a", State: "TASK_RUNNING"}
	w.s.recordSighting(w.now, &recovery.Sighting{Instance: i, Verdict: recovery.Undecided, InUse: true})
	if got := w.steps("wait 5s", "lead", "wait 5s"); strings.Contains(got, "kill") || w.s.instance(id).Spare {
		t.Fatalf("the task was stopped:\n%s", got)
	}
	if len(w.s.recoverer.describeUnmatched(w.s.services["/till"])) != 1 {
		t.Error("the difference is not reported")
	}
	w.s.services["/till"].suspend(w.s.instance(id))
	w.steps("lead")
	w.wantStart("a", false)
}
