package services

import (
	"slices"
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/offers/resource"
)

// moveAway starts a move to any of the hosts, and returns the worker's view of it.
func (w moveWorld) moveAway(hosts ...string) storage.Move {
	w.t.Helper()
	m, err := w.s.Storage().StartMove(w.now, storage.MoveRequest{Kind: storage.Relocation, Service: "/db"}, w.machines(hosts...))
	w.must(err)
	w.steps("offer " + m.Host + moveResources)
	m, err = w.s.Storage().MoveByID(m.ID)
	w.must(err)
	return m
}

func (w moveWorld) reservedCPUs(host string) int64 {
	return resource.Of(w.reserved["agent-"+host].Proto()...).Scalar("cpus")
}

func wantSeed(t *testing.T, seeds []placement.Reservation, id string) {
	t.Helper()
	if len(seeds) != 1 || seeds[0].Instance != id {
		t.Errorf("got the seeds %+v, want %s", seeds, id)
	}
}

func TestMoveSwitchesToTheStandbyCopyAndSeedsTheNextFromTheOldVolume(t *testing.T) {
	for _, commit := range []bool{false, true} {
		w := newStandbyWorld(t)
		old, standby := w.copyOn("a"), w.copyOn("b")
		m := w.moveAway("c", "b")
		if !m.UpdatesStandby() || m.Secondary.ID() != standby || w.reservedCPUs("b") == 0 {
			t.Fatalf("got the move %+v, want it to reserve CPUs with the standby copy", m)
		}
		w.wantPasses(0)
		w.wantRefusal(w.s.Storage().WipeVolumes(w.now, standby, nil), "in progress")
		if w.steps("lead", "wait 4s", "offer b"+moveResources); w.reservedCPUs("b") == 0 {
			t.Error("the reservation was trimmed during the move")
		}
		w.report(storage.Copied)
		w.steps("is db#1 KILLED")
		w.report(storage.Finalized)
		w.wantStart("b", true)
		w.steps("is db#2 RUNNING")
		if w.wantCopies("in use on b", "retained on a"); commit {
			w.must(w.s.Storage().ConfirmMove(w.now, m.ID))
		}
		w.placeCopy("c,a")
		p, err := w.s.Storage().PassOf(w.s.Storage().Passes()[0].Copy.Instance)
		if w.must(err); p.Copy.Instance == old {
			t.Error("the retained volume gets passes")
		}
		if wantSeed(t, p.Seeds, old); !commit {
			w.must(w.s.Storage().RevertMove(w.now, m.ID, w.machines("a", "b")))
		}
	}
}

func TestUnfinishedMoveReturnsTheStandbyCopy(t *testing.T) {
	for name, stop := range map[string]func(moveWorld){
		"canceled": func(w moveWorld) { w.must(w.s.Storage().CancelMove(w.now, w.move().ID)) },
		"failed":   func(w moveWorld) { w.report(storage.FailedPermanently) },
		"outdated": func(w moveWorld) { w.report(storage.Outdated) },
	} {
		w := newStandbyWorld(t)
		w.moveAway("b")
		stop(w)
		w.steps("lead", "wait 4s")
		w.placeCopy("b")
		w.wantCopies("in use on a", "standby on b")
		if w.wantPasses(1); w.reservedCPUs("b") > 0 {
			t.Errorf("the %s move has left CPUs reserved", name)
		}
	}
}

func TestFailingBackOnlyReadsTheRetainedVolume(t *testing.T) {
	w := newStandbyWorld(t)
	stranded := w.copyOn("a")
	w.must(w.recoverFromLossOf("a", "b"))
	w.report(storage.Copied)
	w.wantStart("b", true)
	w.steps("is db#1 KILLED", "is db#2 RUNNING")
	wantSeed(t, w.moveAway("a").Copier.Seeds, stranded)
	w.reportLast(storage.Copied)
	w.steps("is db#2 KILLED")
	w.reportLast(storage.Finalized)
	w.wantStart("a", true)
	w.wantCopies("in use on a", "retained on a", "retained on b")
}

func TestMoveContinuesFromTheCopyOfACanceledOne(t *testing.T) {
	w := newMoveWorld(t)
	first := w.moveAway("b")
	w.must(w.s.Storage().CancelMove(w.now, first.ID))
	wantSeed(t, w.moveAway("b").Copier.Seeds, first.Secondary.ID())
}

func TestStandbyCopyGrowsInPlaceIfItCan(t *testing.T) {
	grow := func() moveWorld {
		w := newStandbyWorld(t)
		w.steps(`change /db :: {"container":{"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":200}}]}}`)
		return w
	}
	w := grow()
	id := w.copyOn("b")
	w.placeCopy("b,c")
	w.placeCopy("b,c")
	w.wantCopies("in use on a", "standby on b")
	if p, err := w.s.Storage().PassOf(id); err != nil || p.Copy.Volumes[0].Size != 200 {
		t.Errorf("got the pass %+v (%v), want 200 MiB", p, err)
	}

	w = grow()
	w.steps("wait 4s", "offer b"+strings.Replace(moveResources, "disk:1000", "disk:50", 1))
	w.placeCopy("c")
	if !slices.ContainsFunc(w.s.Storage().Passes(), func(p protection.Pass) bool { return p.Copy.Host == "c" }) {
		t.Errorf("got the passes %+v, want a replacement for the copy that cannot grow", w.s.Storage().Passes())
	}
}

func TestTargetOfAMoveGetsNoStandbyCopy(t *testing.T) {
	w := newStandbyWorld(t)
	w.moveAway("c")
	w.must(w.s.Storage().WipeVolumes(w.now, w.copyOn("b"), nil))
	w.placeCopy("c")
	w.wantCopies("in use on a", "incoming on c", "wiping on b")
}

func TestMoveDoesNotBorrowACopyThatGetsNoPasses(t *testing.T) {
	w := newStandbyWorld(t)
	w.steps(`change /db :: {"standby":{"pools":["none"]}}`, "wait 4s")
	if m := w.moveAway("b"); m.UpdatesStandby() {
		t.Errorf("got the move %+v, want new volumes", m)
	}
}
