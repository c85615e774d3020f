package storage

import "testing"

// Otherwise a recovery would prefer the copy that the index has given up, if its node returns.
func TestNextCopyOfAVacatedIndexGetsAHigherGeneration(t *testing.T) {
	vol := addService(newCatalog(), "/db")
	old := addCopy(vol, 0, "a", liveConfirmed)
	old.generation = 5
	next := addCopy(vol, 0, "b", unclaimed)

	vol.vacate(old, vol.forget)
	vol.switchTo(0, next, moved)
	if got := next.Generation(); got != 7 {
		t.Errorf("got the generation %d, want 7", got)
	}
}
