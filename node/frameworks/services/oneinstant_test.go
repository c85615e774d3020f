package services

import (
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

// writeSetWorld runs a writer of two group volumes on the node a.
type writeSetWorld struct {
	groupWorld
	passes []protection.Pass // the first of each standby copy
}

func newWriteSetWorld(t *testing.T) writeSetWorld {
	w := groupWorld{moveWorld{newWorld(t)}}
	w.policy.GroupVolumes = &placement.GroupVolumes{}
	w.policy.GroupVolumes.SetJobs(nil, true)
	w.steps("nodes a b c", "lead", userOf("db", `"standby":{},`, "data", "wal"))
	w.runOn("a")
	for range 3 {
		w.steps("wait 4s")
		w.arrange(nil)
	}
	return writeSetWorld{w, w.s.Storage().Passes()}
}

func (w writeSetWorld) finishPasses(passes ...protection.Pass) {
	for _, p := range passes {
		report := protection.PassReport{Copy: p.Copy.Instance, Time: w.now, Verified: w.now, Lineage: "1"}
		w.s.Storage().FinishPass(w.now, report)
	}
}

// recoverFirstVolume requests a recovery after only the source of the first pass has failed. agent may be "".
func (w writeSetWorld) recoverFirstVolume(agent string) error {
	_, err := w.s.Storage().StartMove(w.now, storage.MoveRequest{
		Kind: storage.Recovery, Service: "/shop/db", Agent: agent, AllUnavailable: []string{w.passes[0].Source.Instance},
	}, w.machines("a", "b", "c"))
	return err
}

func TestRecoveryIsRejectedIfAVolumeOfTheWriterHasNoCopy(t *testing.T) {
	w := newWriteSetWorld(t)
	w.finishPasses(w.passes[0])
	if err := w.recoverFirstVolume("agent-a"); err == nil || !strings.Contains(err.Error(), "--single-volume") {
		t.Errorf("got %v and the moves %+v, want a rejection with a remedy", err, w.s.Storage().Moves())
	}
}

func TestRecoveryFailsIfNodesReportDifferentInstants(t *testing.T) {
	for gap, wantFailure := range map[time.Duration]bool{0: false, time.Second: true} {
		w := newWriteSetWorld(t)
		w.finishPasses(w.passes...)
		w.must(w.recoverFirstVolume(""))

		// Neither time is the recorded one, as if the report of a pass had been lost.
		for n, m := range w.s.Storage().Moves() {
			settled := storage.Transfer{BackupTime: w.now.Add(time.Second + time.Duration(n)*gap)}
			report := storage.MoveReport{ID: m.ID, Attempt: m.Attempt, Outcome: storage.Copied, Transfer: settled}
			w.must(w.s.Storage().ReportMove(w.now, report))
		}

		moves := w.s.Storage().Moves()
		if len(moves) != 2 {
			t.Fatalf("got the moves %+v, want one for each volume", moves)
		}
		for _, m := range moves {
			failed := m.Phase == storage.Failed && strings.Contains(m.Error, "different instants")
			if failed != wantFailure {
				t.Errorf("with copies %s apart, got the phase %s and the error %q", gap, m.Phase, m.Error)
			}
		}
	}
}

func TestAutomaticRecoveryFailsIfNodesReportDifferentInstants(t *testing.T) {
	for gap, want := range map[time.Duration]string{0: storage.Switched, time.Second: storage.Failed} {
		w := newWriteSetWorld(t)
		w.finishPasses(w.passes...)
		w.cluster.Replacement = func(agent, _ string) (string, bool) {
			if agent != "agent-a" {
				return "", false
			}
			return "agent-d", true
		}
		w.cluster.Unoffered = func() []placement.Machine { return w.machines("b", "c", "d") }
		w.steps("nodes b c d", "wait 4s", "wait 4s")
		w.arrange(nil)

		for n, m := range w.s.Storage().Moves() {
			settled := storage.Transfer{BackupTime: w.now.Add(time.Duration(n) * gap)}
			report := storage.MoveReport{ID: m.ID, Attempt: m.Attempt, Outcome: storage.Copied, Transfer: settled}
			w.must(w.s.Storage().ReportMove(w.now, report))
		}
		if moves := w.s.Storage().Moves(); len(moves) != 2 || moves[0].Phase != want || moves[1].Phase != want {
			t.Errorf("with copies %s apart, got the moves %+v, want two in the phase %s", gap, moves, want)
		}
	}
}

func TestCopyOfAWriteSetGetsNoPassAlone(t *testing.T) {
	w := newWriteSetWorld(t)
	w.finishPasses(w.passes...)
	named := w.passes[0].Copy.Instance
	_, err := w.s.Storage().StartMove(w.now, storage.MoveRequest{
		Kind: storage.Attachment, Service: placement.ServiceOf(named), Index: new(0), Copy: named,
		Agent: "agent-a",
	}, w.machines("a", "b", "c"))
	w.must(err)

	if passes := w.s.Storage().Passes(); len(passes) > 0 {
		t.Errorf("got the passes %+v while a move reads the other copy", passes)
	}
}

func TestUndecidedCopyThatIsNotInstalledNeedsCounterparts(t *testing.T) {
	w := newWriteSetWorld(t)
	w.finishPasses(w.passes...)
	w.s.Storage().SetRecovery(recovery.New())
	used := w.passes[0].Copy
	service := placement.ServiceOf(used.Instance)
	_, name := w.s.Storage().GroupVolumeOf(service)
	_, uuid, _ := strings.Cut(used.Instance, ".instance-")
	listed := protection.ShelvedCopy{ID: "_shop/" + name + "#" + uuid, Generation: 4}
	w.s.Storage().RecordCopyList(w.now, used.Agent, []protection.ShelvedCopy{listed})

	r := storage.MoveRequest{Kind: storage.Attachment, Service: service, Index: new(0), Copy: used.Instance}
	parts, omitted, err := w.s.Storage().PlanAttachment(r, false, w.machines("a", "b", "c"))
	if err != nil || parts != nil || len(omitted.AtRisk) != 1 {
		t.Errorf("got %+v, %+v and %v, want the writer to be at risk", parts, omitted, err)
	}
}

// One pass reads from one agent, so it cannot carry a volume that is still recorded under the previous one.
func TestWriteSetGetsNoPassWhileItsVolumesHaveDifferentAgents(t *testing.T) {
	w := newWriteSetWorld(t)
	w.finishPasses(w.passes...)
	first := w.passes[0]

	w.setAgents([]string{"a", "b", "c"})
	w.members[0].Info.Id.Value = new("agent-a2")
	w.steps("wait 4s", "wait 4s")
	w.arrange(func(r *protection.ArrangementReport) {
		if r.Copy.Instance == w.passes[1].Source.Instance {
			r.Error = "timed out"
		}
	})
	if got := w.s.Storage().PassSet(first.Copy.Instance); got != nil {
		t.Errorf("got the pass %+v, want none", got)
	}

	w.steps("wait 4s")
	w.arrange(nil)
	if got := w.s.Storage().PassSet(first.Copy.Instance); len(got) != 2 {
		t.Errorf("after both volumes have followed, got the pass %+v, want one for both", got)
	}
}
