package services

import (
	"testing"

	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

// newWorldWithoutStandby has a stopped /shop/web, whose standby copy a user has just deleted.
func newWorldWithoutStandby(t *testing.T) filesWorld {
	w := newProtectedFilesWorld(newWorld(t))
	w.steps("wait 5s")
	w.arrange()
	w.steps("scale /shop/web 0", "is shop_web#1 KILLED")
	w.must(w.s.Storage().WipeVolumes(w.now, w.copies(storage.Standby)[0].Instance, nil))
	w.steps("wait 5s")
	w.arrange()
	if got := w.copies(storage.Standby); len(got) > 0 {
		t.Fatalf("got %+v before the live copy was confirmed", got)
	}
	return w
}

func TestVolumeThatIsDeletedWithItsUsersGetsNoFurtherCopy(t *testing.T) {
	w := newWorldWithoutStandby(t)
	w.steps("stop /shop/web force", "wait 5s")
	for _, a := range w.s.Storage().Arrangements(w.now) {
		w.s.Storage().FinishArrangement(w.now, protection.ArrangementReport{Arrangement: a, Error: "deleted", Replaced: true})
	}
	if got := w.s.Storage().Volumes(nil); len(got) > 0 {
		t.Errorf("got the copies %+v", got)
	}
}

func TestDeletedStandbyCopyOfAnIdleVolumeIsReplacedAfterAConfirmation(t *testing.T) {
	w := newWorldWithoutStandby(t)
	w.steps("wait 1m")
	w.arrange()
	w.steps("wait 5s")
	if got := w.copies(storage.Standby); len(got) != 1 {
		t.Errorf("got %+v, want one standby copy", got)
	}
}
