package services

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestInstanceWithFilesWaitsForAReboot(t *testing.T) {
	const offer = " cpus:4;mem:4096;ports:[31000-32000]"
	for mode, waits := range map[string]bool{"RW": true, "RO": false} {
		w := moveWorld{newWorld(t)}
		deadline := w.now.Add(time.Minute)
		w.cluster.RebootDeadline = func(string) time.Time { return deadline }
		w.steps(`run :: {"id":"/web","cmd":"x","container":{"volumes":[{"containerPath":"d","hostPath":"/d","mode":"`+mode+`"}]}}`,
			"offer a"+offer, "is web#1 RUNNING", "is web#1 UNREACHABLE", "wait 30s", "offer b"+offer)
		early := len(w.s.tasks)
		w.steps("wait 31s", "offer b"+offer)
		if early == 1 != waits || len(w.s.tasks) != 2 {
			t.Errorf("%s: got %d instances before the deadline, and %d after it", mode, early, len(w.s.tasks))
		}
	}
}

func TestPowerCutDoesNotDelayRestarts(t *testing.T) {
	const offer = "offer a cpus:64;mem:65536;ports:[31000-32000]"
	tasks := "is"
	for n := range 40 {
		tasks += fmt.Sprint(" web#", n+1)
	}
	for end, want := range map[string]int{"FAILED rebooted": 40, "FAILED": 0} {
		w := moveWorld{newWorld(t)}
		w.steps(`run :: {"id":"/web","cmd":"x","instances":40}`, offer, tasks+" RUNNING", "wait 1m")
		w.steps(tasks+" "+end, "wait 2s", offer)
		if got := len(w.ids) - 40; got != want {
			t.Errorf("%s: %d instances have restarted after 2s, want %d", end, got, want)
		}
	}
}

func TestEmptyPoolOfTemporaryNodesIsNoProblem(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.cluster.IsTemporaryPool = func(name string) bool { return name == "cloud" }
	for pool, want := range map[string]bool{"cloud": false, "typo": true} {
		w.steps(`run :: {"id":"/` + pool + `","cmd":"x","mode":"global","pools":["` + pool + `"]}`)
		if _, summary, _ := w.s.Service(w.now, "/"+pool); summary.NoNode != "" != want {
			t.Errorf("%s: got the problem %q", pool, summary.NoNode)
		}
	}
}

func TestNewLeaderRepeatsAKill(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps(`run :: {"id":"/web","cmd":"x"}`, "offer a cpus:4;mem:4096;ports:[31000-32000]", "is web#1 RUNNING",
		"scale /web 0", "wait 1s")
	w.lead()
	if out := w.steps("is web#1 RUNNING reconciled"); !strings.Contains(out, "kill web#1") {
		t.Errorf("got %q, want a kill", out)
	}
}
