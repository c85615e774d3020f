package storage

import (
	"testing"
	"time"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/recovery"
)

func TestDivergedCopyLosesItsSource(t *testing.T) {
	for _, p := range []position{standby, retained} {
		vol := addService(newCatalog(), "/db")
		live := addCopy(vol, 0, "a", liveConfirmed)
		c := addCopy(vol, 0, "b", standby)
		c.Time = time.Unix(1, 0)
		vol.loadCopy(c, p)

		vol.observe(c, diverged)
		if c.position != retained || len(vol.followersOf(live.id)) > 0 {
			t.Errorf("from %v: got %v with the source %q, want a retained copy without one", p, c.position, c.Source)
		}
	}
}

func TestIncompleteStandbyCopyIsDeletedWithoutItsIndex(t *testing.T) {
	vol := addService(newCatalog(), "/db")
	addCopy(vol, 0, "a", liveConfirmed)
	c := addCopy(vol, 0, "b", standby)
	vol.loadCopy(c, incoming)

	vol.observe(c, diverged)
	if c.position != deleting || c.Index != instance.NoIndex {
		t.Errorf("got %v with the index %d, want a deletion without one", c.position, c.Index)
	}
}

func TestUndeletedCopyDoesNotEndADispute(t *testing.T) {
	for index, want := range map[int]int{0: 0, instance.NoIndex: 0, 1: 1} {
		vol := newRecoveredService()
		addCopy(vol, 0, "a", unclaimed).undeleted = true
		addClaim(vol, recovery.Sighting{Generation: 3}).user.Index = index

		(&Catalog{vol.core}).AdoptUndeleted(vol)
		if got := vol.live.Len(); got != want {
			t.Errorf("rival for index %d: got %d live copies, want %d", index, got, want)
		}
	}
}

func TestIdleReservationWithoutAHistoryIsNotAdopted(t *testing.T) {
	vol := newRecoveredService()
	addLiveSighting(vol, 0, recovery.Sighting{Generation: 1, History: "h", Verdict: recovery.Decided})
	if got, _ := vol.judge(addClaim(vol, recovery.Sighting{Generation: 3})); got != askUser {
		t.Errorf("got the ruling %d, want a user's decision", got)
	}
}

func TestIdleReservationReplacesOneWhoseNodeIsGone(t *testing.T) {
	for generation, want := range map[uint64]ruling{1: askUser, 3: adopt} {
		vol := newRecoveredService()
		addLiveSighting(vol, 0, recovery.Sighting{Verdict: recovery.Unreported})
		if got, _ := vol.judge(addClaim(vol, recovery.Sighting{Generation: generation, History: "h"})); got != want {
			t.Errorf("generation %d: got the ruling %d, want %d", generation, got, want)
		}
	}
}
