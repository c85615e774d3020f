package services

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

func (w moveWorld) wantDiverged(want ...string) {
	w.t.Helper()
	var got []string
	for _, v := range w.s.Storage().DivergedCopies() {
		got = append(got, v.Host)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		w.t.Fatalf("got diverged copies on %q, want %q", got, want)
	}
}

// switchTo completes the last move, which stops one task and starts the next on a host.
func (w moveWorld) switchTo(host, stopped, started string) {
	w.t.Helper()
	w.steps("offer " + host + moveResources)
	w.reportLast(storage.Copied)
	w.steps("is " + stopped + " KILLED")
	w.reportLast(storage.Finalized)
	w.wantStart(host, true)
	w.steps("is " + started + " RUNNING")
}

func (w moveWorld) moveTo(host string) {
	w.t.Helper()
	_, err := w.s.Storage().StartMove(w.now, storage.MoveRequest{Kind: storage.Relocation, Service: "/db"}, w.machines(host))
	w.must(err)
}

func (w moveWorld) confirmAll() {
	w.t.Helper()
	for _, m := range w.s.Storage().Moves() {
		if err := w.s.Storage().ConfirmMove(w.now, m.ID); !errors.Is(err, storage.ErrDiverged) {
			w.must(err)
		}
	}
}

func TestWritesThatARecoveryLacksAreDeletedOnlyByName(t *testing.T) {
	w := newStandbyWorld(t)
	w.must(w.recoverFromLossOf("a", "b"))
	w.report(storage.Copied)
	w.wantStart("b", true)
	w.steps("is db#1 KILLED", "is db#2 RUNNING", `change /db :: {"standby":{"pools":["none"]}}`)
	w.moveTo("c")
	w.switchTo("c", "db#2", "db#3")
	w.steps("lead")
	w.wantDiverged("a")
	w.confirmAll()
	w.wantCopies("in use on c", "retained on a", "wiping on b")
	w.must(w.s.Storage().WipeVolumes(w.now, w.copyOn("a"), nil))
	w.wantDiverged()
}

func TestConfirmingAMoveKeepsWhatAnEarlierRestoreHasReplaced(t *testing.T) {
	w := newMoveWorld(t)
	w.steps("nodes a b c")
	w.restore("b")
	w.switchTo("b", "db#1", "db#2")
	w.wantDiverged()
	w.moveTo("c")
	w.switchTo("c", "db#2", "db#3")
	w.confirmAll()
	w.wantCopies("in use on c", "retained on a", "wiping on b")
}

func TestMovedVolumeDivergesWhenItsSuccessorIsWiped(t *testing.T) {
	w := newMoveWorld(t)
	w.moveTo("b")
	w.switchTo("b", "db#1", "db#2")
	w.wantDiverged()
	w.steps("destroy db#2", "is db#2 KILLED")
	w.wantDiverged("a")
}

func TestDeletingACopyKeepsItsStandbyCopy(t *testing.T) {
	w := newStandbyWorld(t)
	w.restore("c")
	w.switchTo("c", "db#1", "db#2")
	w.wantDiverged()
	w.must(w.s.Storage().WipeVolumes(w.now, w.copyOn("a"), nil))
	w.wantDiverged("b")
}

func TestOnlyCompleteCopiesOfTheNamedServiceAreRead(t *testing.T) {
	w := newStandbyWorld(t)
	w.steps("nodes a b=draining c")
	w.placeCopy("c")
	_, err := w.s.Storage().CopyToRead("/db", w.copyOn("c"), nil)
	w.wantRefusal(err, "not complete")
	_, err = w.s.Storage().CopyToRead("/mine", w.copyOn("b"), nil)
	w.wantRefusal(err, "is not a copy of /mine")
	w.steps("is db#1 GONE_BY_OPERATOR")
	_, newest := w.s.Storage().FallbackCopy("/db", nil)
	if v, err := w.s.Storage().CopyToRead("/db", newest.Instance, nil); err != nil || v.Host != "b" || v.AsOf.IsZero() {
		t.Errorf("got %+v and %v, want the copy on b with its time", v, err)
	}
}

func TestOrphanedStandbyCopyIsSuggestedAndReplacesTheLostRecord(t *testing.T) {
	w := newStandbyWorld(t)
	id := w.copyOn("b")
	delete(w.entries, standbyKeys+id) // as in an older snapshot
	w.steps("lead", "nodes b c", "is db#1 GONE_BY_OPERATOR")
	machines := w.machines("b")
	for _, v := range w.s.Storage().UndatedOrphans(machines) {
		w.s.Storage().DateOrphan(v, w.now, "lineage")
	}
	command := "`muster volume recover " + storage.CopyID(id) + " --index 0`"
	if got := w.s.Storage().ExplainLoss("/db", 0); got.Remedy != "run "+command || !strings.Contains(got.Cause, "b has a copy from") {
		t.Errorf("got %+v, want the remedy %s", got, command)
	}
	_, err := w.s.Storage().StartMove(w.now, storage.MoveRequest{Kind: storage.Recovery, Service: "/db"}, machines)
	w.wantRefusal(err, command)
	w.must(w.s.Storage().AttachVolumes(w.now, id, 0, machines))
	w.wantCopies("waiting on b")
}

func TestUnusedVolumeImpliesNoOtherImage(t *testing.T) {
	w := recoverWithImage(t, newerPin, true)
	w.expectNext("")
	for _, f := range w.s.recoverer.current.SightingsOf("/web", recovery.Decided) {
		f.Images, f.Unused = nil, true
	}
	w.expectNext("one")
}

func (w moveWorld) wantReadiness(want string) {
	w.t.Helper()
	if got := w.s.Storage().Readiness()[0]; !strings.Contains(got.Obstacle, want) || want == "" && got.Obstacle != "" {
		w.t.Fatalf("got %+v, want the obstacle %q", got, want)
	}
}

func TestCopyIsReadyOnlyIfARecoveryWouldWork(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes a b", `run :: {"id":"/db","standby":{},"constraints":[["hostname","IS","a"]],"container":{
		"docker":{"image":"db:1"},"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":100}}]}}`,
		"offer a"+moveResources, "is db#1 RUNNING")
	w.wantRefusal(errors.New(w.s.Storage().StandbyWarning(w.s.App("/db"))), "no other node may run it")
	w.placeCopy("b")
	w.finishPass()
	w.wantReadiness("no node but a")
	w.wantRefusal(w.recoverFromLossOf("a", "b"), "allow another node")
	if len(w.pulls) > 0 {
		t.Error("a node that may not run the service gets its pull credentials")
	}

	w.steps(`change /db :: {"constraints":[]}`, "wait 4s")
	if warning := w.s.Storage().StandbyWarning(w.s.App("/db")); warning != "" {
		t.Error(warning)
	}
	w.wantReadiness("not been verified")
	w.s.Storage().RecordVerification(w.copyOn("b"), protection.Condition{Verified: w.now})
	w.wantReadiness("b is pulling")
	w.steps("pulled b :: no such image")
	w.wantReadiness("no such image")
	if st, _, _ := w.s.Service(w.now, "/db"); st.Pulling != "" {
		t.Errorf("the service waits: %s", st.Pulling)
	}
	w.steps("wait 61s", "pulled b")
	w.wantReadiness("")
	w.s.Storage().RecordVerification(w.copyOn("b"), protection.Condition{Damage: missingFile})
	w.wantReadiness("damaged")
	w.s.Storage().FinishPass(w.now, protection.PassReport{Copy: w.copyOn("b"), Time: w.now, Verified: w.now})
	w.wantReadiness("")

	w.steps(`change /db :: {"container":{"docker":{"image":"db:2"},
		"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":100}}]}}`, "wait 4s")
	w.wantReadiness("b is pulling")
	if name, _ := placement.ImageOf(w.pulls["agent-b"].Tasks[0]); name != "db:2" {
		t.Errorf("b pulls %s after the update", name)
	}
}

func TestCopyOfAGlobalServiceNeedsNoOtherNode(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes a b", `run :: {"id":"/db","cmd":"serve","mode":"global","standby":{},"constraints":[["hostname","IS","a"]],
		"container":{"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":100}}]}}`,
		"offer a"+moveResources, "is db#1 RUNNING")
	w.placeCopy("b")
	w.finishPass()
	w.s.Storage().RecordVerification(w.copyOn("b"), protection.Condition{Verified: w.now})
	w.wantReadiness("")
	if warning := w.s.Storage().StandbyWarning(w.s.App("/db")); warning != "" {
		t.Error(warning)
	}
	w.steps("nodes a")
	w.wantRefusal(errors.New(w.s.Storage().StandbyWarning(w.s.App("/db"))), "gets no standby copy")
}

func TestConfirmDeletesWhatARecoveryHasRetainedOnlyIfThatWasTheLastMove(t *testing.T) {
	for _, later := range []string{"nothing", "move", "confirmed move"} {
		w := newStandbyWorld(t)
		w.must(w.recoverFromLossOf("a", "b"))
		w.report(storage.Copied)
		w.wantStart("b", true)
		w.steps("is db#1 KILLED", "is db#2 RUNNING", `change /db :: {"standby":{"pools":["none"]}}`)
		w.wantDiverged("a")
		want := storage.ErrDiverged
		switch later {
		case "nothing":
			want = nil
		case "move":
			w.moveTo("c")
		default:
			w.moveTo("c")
			w.switchTo("c", "db#2", "db#3")
			w.confirmAll()
		}
		if err := w.s.Storage().ConfirmMove(w.now, w.s.Storage().Moves()[0].ID); !errors.Is(err, want) {
			t.Errorf("after %s: got the error %v, want %v", later, err, want)
		}
	}
}

func TestBackupDoesNotFallBackToARetainedCopy(t *testing.T) {
	w := newMoveWorld(t)
	w.steps("nodes a b")
	w.moveTo("b")
	w.switchTo("b", "db#1", "db#2")
	if _, newest := w.s.Storage().FallbackCopy("/db", nil); newest.Instance != "" {
		t.Errorf("got the %s copy on %s", newest.State, newest.Host)
	}
}

func TestRepairIsReportedUntilAUserVerifiesTheCopy(t *testing.T) {
	w := newStandbyWorld(t)
	w.s.Storage().FinishPass(w.now, protection.PassReport{Copy: w.copyOn("b"), Time: w.now, Repaired: true})
	w.finishPass()
	for _, want := range []bool{true, false} {
		if w.steps("wait 1s", "lead", "wait 4s"); w.s.Storage().Readiness()[0].Repaired.IsZero() == want {
			t.Errorf("got %+v, want repaired=%v", w.s.Storage().Readiness()[0], want)
		}
		w.s.Storage().RecordVerification(w.copyOn("b"), protection.Condition{Verified: w.now})
	}
}

func TestOrphanOfOtherDataIsNotSuggested(t *testing.T) {
	w := newStandbyWorld(t)
	delete(w.entries, standbyKeys+w.copyOn("b"))
	w.steps("lead", "nodes b c", `change /db :: {"instances":2}`, "is db#1 GONE_BY_OPERATOR")
	for _, v := range w.s.Storage().UndatedOrphans(w.machines("b")) {
		w.s.Storage().DateOrphan(v, w.now, "the lineage of instance 1")
	}
	if got := w.s.Storage().ExplainLoss("/db", 0); strings.Contains(got.Remedy, "volume recover") {
		t.Errorf("got %+v", got)
	}
}

func TestOnlyAnAutomaticRecoveryFallsBackToAnOlderCopy(t *testing.T) {
	w := newMoveWorld(t)
	w.steps("nodes a b c")
	w.moveTo("b")
	w.switchTo("b", "db#1", "db#2")
	w.steps(`change /db :: {"standby":{"constraints":[["hostname","IS","c"]]}}`)
	w.placeCopy("c")
	w.finishPass()
	for _, want := range []string{"c", "a"} {
		if got := w.s.Storage().ExplainLoss("/db", 0).Cause; !strings.Contains(got, " "+want+" has a copy from") {
			t.Errorf("got %q, want the copy on %s", got, want)
		}
		w.s.Storage().RecordVerification(w.copyOn("c"), protection.Condition{Damage: missingFile})
	}

	// A user must name the older copy.
	command := storage.AttachCommand(w.copyOn("a"), 0)
	w.wantRefusal(w.recoverFromLossOf("b", "a", "c"), command)
	if got := w.s.Storage().ExplainLoss("/db", 0).Remedy; !strings.Contains(got, command) {
		t.Errorf("got the remedy %q, want %s", got, command)
	}
}

func TestSpareThatAnOrphanHasDisplacedIsDiverged(t *testing.T) {
	w := newStandbyWorld(t)
	first, orphan := w.copyOn("a"), w.copyOn("b")
	delete(w.entries, standbyKeys+orphan)
	w.steps("lead")
	w.must(w.s.Storage().AttachVolumes(w.now, orphan, 0, asUsed(w.machines("b"))))
	w.steps("is db#1 KILLED", "lead")
	w.wantDiverged("a")
	w.must(w.s.Storage().AttachVolumes(w.now, first, 0, w.machines("a", "b")))
	w.wantDiverged("b")
}

func TestCancelingAnEarlierMoveNamesTheCurrentNode(t *testing.T) {
	w := newMoveWorld(t)
	w.steps("nodes a b c")
	w.moveTo("b")
	w.switchTo("b", "db#1", "db#2")
	w.moveTo("c")
	w.switchTo("c", "db#2", "db#3")
	w.wantRefusal(w.s.Storage().CancelMove(w.now, w.move().ID), "its new volumes on c")
}
