package services

import (
	"slices"
	"strings"
	"testing"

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
