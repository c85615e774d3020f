package services

import (
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

func TestVolumesOfOneWriterAreReadyAndRecoverableOnlyAtOneInstant(t *testing.T) {
	w := groupWorld{moveWorld{newWorld(t)}}
	w.policy.GroupVolumes = &placement.GroupVolumes{}
	w.policy.GroupVolumes.SetJobs(nil, true)
	w.steps("nodes a b c", "lead", userOf("db", `"standby":{},`, "data", "wal"))
	w.runOn("a")
	for range 3 {
		w.steps("wait 4s")
		w.arrange(nil)
	}
	passes := w.s.Storage().Passes()
	if len(passes) != 2 || passes[0].Copy.Agent != passes[1].Copy.Agent {
		t.Fatalf("got the passes %+v, want two to one node", passes)
	}
	finish := func(gap time.Duration) {
		for n, p := range passes {
			at := w.now.Add(-time.Duration(n) * gap)
			w.s.Storage().FinishPass(w.now, protection.PassReport{Copy: p.Copy.Instance, Time: at, Verified: at, Lineage: "1"})
		}
	}
	isUnmatched := func(r storage.Readiness) bool { return strings.Contains(r.Obstacle, "same instant") }
	startRecovery := func() error {
		_, err := w.s.Storage().StartMove(w.now, storage.MoveRequest{
			Kind: storage.Recovery, Service: "/shop/db",
			AllUnavailable: []string{passes[0].Source.Instance, passes[1].Source.Instance},
		}, w.machines("b", "c"))
		return err
	}

	finish(time.Second)
	if p, err := w.s.Storage().PassOf(passes[0].Copy.Instance); err != nil || len(p.Set) != 2 || p.IsAligned() {
		t.Errorf("got the pass %+v and error %v, want one for both volumes", p, err)
	}
	if all := w.s.Storage().Readiness(); len(all) != 2 || !isUnmatched(all[0]) || !isUnmatched(all[1]) {
		t.Errorf("copies of different instants have the readiness %+v", all)
	}
	if err := startRecovery(); err == nil || !strings.Contains(err.Error(), "different instants") {
		t.Fatalf("a recovery from different instants has returned %v", err)
	}

	finish(0)
	if all := w.s.Storage().Readiness(); slices.ContainsFunc(all, isUnmatched) {
		t.Errorf("copies of one instant have the readiness %+v", all)
	}
	if w.must(startRecovery()); len(w.s.Storage().Moves()) != 2 {
		t.Errorf("got the moves %+v, want one for each volume", w.s.Storage().Moves())
	}
}

func TestConflictingProtectionOfAWriteSetIsRejected(t *testing.T) {
	backup := func(schedule string) string { return `"backup":{"schedule":"` + schedule + `","to":"/b"},` }
	daily := backup("0 3 * * *")
	for fields, want := range map[string]string{
		`"standby":{"intervalSeconds":5},` + daily: "",
		`"standby":{},` + backup("0 * * * *"):      "their schedules differ",
		`"standby":{"pools":["other"]},`:           "on different nodes",
		daily:                                      "only some of them",
	} {
		w := groupWorld{moveWorld{newWorld(t)}}
		w.policy.GroupVolumes = &placement.GroupVolumes{}
		w.steps("nodes a b", "lead", userOf("db", `"standby":{},`+daily, "data", "files"))
		out := w.steps(userOf("web", fields, "files", "cache"))
		if accepted := w.s.App("/shop/web") != nil; accepted != (want == "") || !strings.Contains(out, want) {
			t.Errorf("%s: got %q, want %q", fields, out, want)
		}
	}
}
