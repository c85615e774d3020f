package storage

import (
	"testing"

	"muster/node/frameworks/placement"
	"muster/offers/extension/generation"
)

func TestOnlyAnUnfencedOrphanMayHaveNewerData(t *testing.T) {
	cat := newCatalog()
	addService(cat, "/db")
	for g, want := range map[uint64]bool{0: false, generation.First: true, generation.Fenced(generation.First): false} {
		orphan := VolumeSet{Service: "/db", Reservation: placement.Reservation{Generation: g}}
		if got := cat.mayHaveNewerData(orphan); got != want {
			t.Errorf("generation %d: got %v", g, got)
		}
	}
}
