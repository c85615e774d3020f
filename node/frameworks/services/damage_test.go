package services

import (
	"errors"
	"strings"
	"testing"

	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

const missingFile = `"data/orders" is missing`

func TestDamageStopsARecoveryUntilTheUserAcceptsIt(t *testing.T) {
	w := newStandbyWorld(t)
	w.must(w.recoverFromLossOf("a", "b"))
	w.must(w.s.Storage().ReportMove(w.now, storage.MoveReport{ID: w.move().ID, Outcome: storage.Damaged, Error: missingFile}))
	w.wantCopies("in use on a", "standby on b")
	for _, want := range []string{missingFile, "muster volume restore /db", "`muster volume recover /db --index 0 --force`"} {
		w.wantRefusal(errors.New(w.move().Error), want)
		w.wantRefusal(w.recoverFromLossOf("a", "b"), want)
	}

	m, err := w.s.Storage().StartMove(w.now, storage.MoveRequest{
		Kind: storage.Recovery, Service: "/db", Unavailable: w.copyOn("a"), OnDamage: protection.AcceptDamage,
	}, w.machines("b"))
	w.must(err)
	if got := w.s.Storage().DamageWarnings(m.ID); len(got) != 1 || !strings.Contains(got[0], missingFile) {
		t.Errorf("got the warnings %q", got)
	}
	w.steps("lead")
	if w.move().OnDamage != protection.AcceptDamage {
		t.Error("the next leader would stop the recovery")
	}
}

func TestNewLeaderLearnsOfDamageFromTheNode(t *testing.T) {
	w := newStandbyWorld(t)
	w.steps("lead", "wait 4s")
	for _, v := range w.s.Storage().CopiesWithUnknownCondition(w.now) {
		w.s.Storage().RecordCondition(v.Instance, protection.Condition{Reported: w.now, Damage: missingFile})
	}
	w.wantReadiness(missingFile)
	if got := w.s.Storage().CopiesWithUnknownCondition(w.now); len(got) > 0 {
		t.Errorf("the node is asked again for %+v", got)
	}

	// A response that the repair has overtaken is ignored.
	w.s.Storage().FinishPass(w.now, protection.PassReport{Copy: w.copyOn("b"), Time: w.now, Verified: w.now})
	w.s.Storage().RecordCondition(w.copyOn("b"), protection.Condition{Reported: w.now, Damage: missingFile})
	w.wantReadiness("")
}

func TestCopyThatIsNewerThanItsRecordIsReadAsItIs(t *testing.T) {
	w := newStandbyWorld(t)
	v, err := w.s.Storage().CopyToRead("/db", w.copyOn("b"), nil)
	w.must(err)
	if got := v.WithGeneration(0); !got.IsPassive() || got.AsOf.IsZero() {
		t.Errorf("got %+v, want a standby copy", got)
	}
	if got := v.WithGeneration(9); got.IsPassive() || !got.AsOf.IsZero() || got.Generation != 9 {
		t.Errorf("got %+v, want a used copy of unknown age", got)
	}
}
