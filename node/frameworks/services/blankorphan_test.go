package services

import (
	"errors"
	"maps"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/offers/extension/generation"
)

// asUsed returns machines that have reported the first generation for all volumes. A node does so for those that a task
// has used, and for those of a release that stored no histories.
func asUsed(machines []placement.Machine) (used []placement.Machine) {
	for _, m := range machines {
		histories := placement.Histories{}
		for _, r := range m.Reservations() {
			for _, v := range r.Volumes {
				maps.Copy(histories, placement.Histories{r.Role + "/" + v.ID: {Generation: new(generation.First)}})
			}
		}
		used = append(used, m.WithHistories(histories))
	}
	return used
}

func TestOrphanOfGenerationZeroIsAttachedOnlyAfterItsNodeHasCheckedIt(t *testing.T) {
	for outcome, want := range map[storage.MoveOutcome]string{storage.FailedPermanently: "a", storage.Copied: "b"} {
		w := newStandbyWorld(t)
		orphan := w.copyOn("b")
		delete(w.entries, standbyKeys+orphan)
		w.steps("lead")
		machines := w.machines("a", "b")
		if err := w.s.Storage().AttachVolumes(w.now, orphan, 0, machines); !errors.Is(err, storage.ErrNeedsMove) {
			t.Fatalf("got %v, want %v", err, storage.ErrNeedsMove)
		}

		r := storage.MoveRequest{Kind: storage.Attachment, Service: "/db", Index: new(0), Copy: orphan}
		_, err := w.s.Storage().StartMove(w.now, r, machines)
		w.must(err)
		w.report(outcome)
		if outcome == storage.Copied {
			w.steps("is db#1 KILLED")
			w.report(storage.Finalized)
		}

		live, err := w.s.Storage().CurrentVolumes("/db", nil)
		w.must(err)
		if all := w.s.Storage().Volumes(machines); live.Host != want || len(all) != 2 {
			t.Errorf("%v: got the copies %+v, want both, and the live one on %s", outcome, all, want)
		}
		for _, v := range w.s.Storage().Volumes(machines) {
			if v.State == storage.Wiping {
				t.Errorf("%v: the copy on %s is being deleted", outcome, v.Host)
			}
		}
	}
}
