package services

import (
	"slices"
	"testing"

	"muster/node/frameworks/recovery"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

func TestRetainedCopyIsNotDeletedWhileItsIndexIsInDoubt(t *testing.T) {
	w := newGroupWorld(t)
	w.finishMove()
	w.arrange(nil)
	filesWorld(w).recoverWithoutLists()

	const why = "not all nodes have reported"
	w.wantRefusal(w.s.Storage().WipeVolumes(w.now, w.copyOn("a"), nil), why)
	if moves := w.s.Storage().Moves(); len(moves) > 0 {
		w.wantRefusal(w.s.Storage().ConfirmMove(w.now, moves[0].ID), why)
	}
	w.wantCopies("retained on a", "waiting on b")

	w.listDirectories()
	w.must(w.s.Storage().ConfirmMove(w.now, w.move().ID))
}

func TestFoundCopyIsNotDeletedWhileItsIndexIsInDoubt(t *testing.T) {
	w := newProtectedFilesWorld(newWorld(t))
	w.recoverWithoutLists()
	w.find(w.now)
	found := w.copies(storage.Retained)[0].Instance
	w.wantRefusal(w.s.Storage().WipeVolumes(w.now, found, nil), "not all nodes have reported")
}

func TestDeletionEndsIfTasksHaveUsedTheDirectorySince(t *testing.T) {
	for name, report := range map[string]func(w groupWorld, id string){
		"list": func(w groupWorld, id string) {
			listed := protection.ShelvedCopy{ID: id, Generation: 5, Installed: true}
			w.s.Storage().RecordCopyList(w.now, "agent-a", []protection.ShelvedCopy{listed})
		},
		"arrangement": func(w groupWorld, _ string) {
			w.arrange(func(r *protection.ArrangementReport) {
				if r.Action == protection.Discard {
					r.Generation = 5
				}
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newGroupWorld(t)
			w.finishMove()
			w.arrange(nil)
			id := w.move().Secondary.Volumes[0].ID
			w.must(w.s.Storage().ConfirmMove(w.now, w.move().ID))
			report(w, id)
			w.steps("lead")
			w.wantCopies("retained on a", "waiting on b")
		})
	}
}

func TestDirectoryThatWasUsedSinceItsDeletionIsDisputedDuringARecovery(t *testing.T) {
	w := newGroupWorld(t)
	w.finishMove()
	w.arrange(nil)
	id := w.move().Secondary.Volumes[0].ID
	filesWorld(w).recoverWithoutLists()
	for _, d := range w.s.Differences(nil) {
		if d.Kind == recovery.AwaitedNode {
			d.OnDiscard(w.now)
		}
	}
	w.must(w.s.Storage().ConfirmMove(w.now, w.move().ID))

	listed := protection.ShelvedCopy{ID: id, Generation: 5, Installed: true}
	w.s.Storage().RecordCopyList(w.now, "agent-a", []protection.ShelvedCopy{listed})
	live, err := w.s.Storage().CurrentVolumes(filesID, nil)
	w.must(err)
	isConflict := func(d recovery.Difference) bool { return d.Kind == recovery.Conflict }
	if !slices.ContainsFunc(w.s.Differences(nil), isConflict) && live.Host != "a" {
		t.Errorf("got the copies %+v, want the one on a to be live or in conflict", w.s.Storage().Volumes(nil))
	}
}
