package services

import (
	"slices"
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/offers/registry"
)

// declareGone marks the agent of a host as gone. The records are immutable, so it replaces that agent's.
func (w moveWorld) declareGone(host string) {
	w.members = slices.Clone(w.members)
	at := slices.IndexFunc(w.members, func(a *registry.Agent) bool { return a.GetInfo().GetHostname() == host })
	w.members[at] = &registry.Agent{Info: w.members[at].Info, Status: registry.Agent_GONE.Enum()}
	w.steps("wait 5s")
}

func TestMoveFailsInEveryPhaseIfItsTargetIsGone(t *testing.T) {
	for phase, reach := range map[string]func(moveWorld){
		storage.Reserving: func(w moveWorld) { w.restore("b") },
		storage.Copying:   func(w moveWorld) { w.beginCopy() },
		storage.Ready: func(w moveWorld) {
			w.beginCopy().steps("nodes a b=unreachable")
			w.report(storage.Copied)
		},
		storage.Stopping:   func(w moveWorld) { w.beginCopy().report(storage.Copied) },
		storage.Finalizing: func(w moveWorld) { w.beginLastPass() },
	} {
		w := newMoveWorld(t)
		reach(w)
		if got := w.move().Phase; got != phase {
			t.Fatalf("got the phase %s, want %s", got, phase)
		}
		w.declareGone("b")
		if m := w.move(); m.Phase != storage.Failed || !strings.Contains(m.Error, "b is gone") {
			t.Errorf("from %s, got the phase %s and the error %q", phase, m.Phase, m.Error)
		}
	}
}

func TestRevertEndsIfItsTargetIsGone(t *testing.T) {
	w := newMoveWorld(t).beginLastPass()
	w.report(storage.Finalized)
	w.must(w.s.Storage().RevertMove(w.now, w.move().ID, w.machines("a", "b")))
	w.declareGone("a")
	if m := w.move(); m.Phase != storage.Switched || !strings.Contains(m.Error, "a is gone") {
		t.Errorf("got the phase %s and the error %q", m.Phase, m.Error)
	}
}

func TestAutomaticRestoreStartsAgainIfItsTargetIsGone(t *testing.T) {
	w := newBackedUpWorld(t, "replicated", "restore")
	w.steps("nodes b c", "wait 5s", "is db#1 GONE_BY_OPERATOR")
	w.wantStart("b", false)
	w.declareGone("b")
	w.steps("lead")
	w.wantStart("c", false)
	if m := w.move(); !m.Active() || m.Host != "c" {
		t.Fatalf("got a %s to %s in the phase %s, want a new one to c", m.Kind, m.Host, m.Phase)
	}
	w.report(storage.Copied)
	w.wantStart("c", true)
}

func TestMoveKeepsItsFilledTargetIfItsSourceIsGone(t *testing.T) {
	for name, c := range map[string]struct {
		report storage.MoveReport
		kept   bool
	}{
		"no pass":    {storage.MoveReport{Outcome: storage.Progressing}, false},
		"first pass": {storage.MoveReport{Outcome: storage.Progressing, Transfer: storage.Transfer{Seconds: 9}}, true},
		"all passes": {storage.MoveReport{Outcome: storage.Copied, Transfer: storage.Transfer{Seconds: 9}}, true},
	} {
		w := newMoveWorld(t).beginCopy()
		target := w.move().Secondary.ID()
		c.report.ID = w.move().ID
		w.must(w.s.Storage().ReportMove(w.now, c.report))
		w.report(storage.Interrupted)
		w.steps("lead", "nodes b", "is db#1 GONE_BY_OPERATOR")

		all := w.s.Storage().Volumes(w.machines("b"))
		isKept := func(v storage.VolumeSet) bool { return v.Instance == target && v.State == storage.Orphaned }
		if slices.ContainsFunc(all, isKept) != c.kept || w.move().Phase != storage.Failed {
			t.Errorf("%s: got the phase %s and the copies %+v", name, w.move().Phase, all)
		}
		if strings.Contains(w.move().Error, "muster volume recover "+storage.CopyID(target)) != c.kept {
			t.Errorf("%s: got the error %q", name, w.move().Error)
		}
	}
}

func TestMoveDeletesItsTargetIfAUserWipesItsSource(t *testing.T) {
	w := newMoveWorld(t).beginCopy()
	w.report(storage.Copied)
	w.steps("destroy db#1")
	w.wantCopies("wiping on a", "wiping on b")
}

func TestMovesKeepTheirFilledDirectoriesIfTheSourceIsGone(t *testing.T) {
	w := newGroupWorld(t)
	w.deploy("indexer", "files", "index")
	w.must(w.startMove(nil))
	w.reportOn(0, storage.Copied)
	w.reportOn(1, storage.Copied)
	w.declareGone("a")
	w.wantPhases(storage.Failed, storage.Failed)
	w.steps("lead", "wait 5s")
	w.wantCopies("lost on a", "lost on a", "retained on b", "retained on b")
}

func TestRemedyForALostVolumeNamesTheTargetOfItsFailedMove(t *testing.T) {
	persistent := newMoveWorld(t).beginCopy()
	persistent.report(storage.Copied)
	group := newGroupWorld(t)
	group.must(group.startMove(nil))
	group.reportOn(0, storage.Copied)

	for _, w := range []moveWorld{persistent, group.moveWorld} {
		w.cluster.Unoffered = func() []placement.Machine { return w.machines("b") }
		m := w.move()
		command := storage.AttachCommand(m.Secondary.ID(), 0)
		expectRemedy := func(when string) {
			got := w.s.Storage().ExplainLoss(m.Service, 0)
			if !strings.Contains(got.Remedy, command) || strings.Contains(got.Cause, "neither a copy") {
				t.Errorf("%s, %s: got %+v, want the command %s", m.Service, when, got, command)
			}
		}
		if m.Service == "/db" {
			w.steps("is db#1 GONE_BY_OPERATOR")
		}
		w.declareGone("a")
		expectRemedy("after the failure")

		w.must(w.s.Storage().CancelMove(w.now, m.ID))
		w.steps("lead", "wait 5s")
		expectRemedy("after the cancellation")
	}
}
