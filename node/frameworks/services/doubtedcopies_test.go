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

// The index has left the directory and has returned to it, so its standby copy may have followed other data.
func TestStandbyCopyIsRetainedIfANodeConfirmsAHigherGeneration(t *testing.T) {
	for increase, want := range map[uint64]string{0: storage.Standby, 4: storage.Retained} {
		w := newWriteSetWorld(t)
		w.finishPasses(w.passes...)
		pass := w.passes[0]

		w.steps("wait 1m")
		w.arrange(func(r *protection.ArrangementReport) {
			if r.Copy.Instance == pass.Source.Instance {
				r.Generation = 1 + increase
			}
		})

		all := w.s.Storage().Volumes(nil)
		hasState := func(v storage.VolumeSet) bool { return v.Instance == pass.Copy.Instance && v.State == want }
		if !slices.ContainsFunc(all, hasState) {
			t.Errorf("after an increase of %d, got the copies %+v, want %s to be %s", increase, all, pass.Copy.Instance, want)
		}
	}
}

// Retention deletes no backup from before a branch, and those backups may have writes that the chosen copy lacks.
func TestChoiceOfAFoundDirectoryStartsABranchOfBackups(t *testing.T) {
	w := newFilesWorld(newWorld(t))
	w.deploy(filesBackup)
	w.expectLaunch("a", false)
	w.finishSearches()
	w.runOnA()

	w.s.Storage().SetRecovery(recovery.New())
	listed := protection.ShelvedCopy{ID: "_shop/files#" + testUUID(0), Generation: 3, Installed: true, InUse: true}
	w.s.Storage().RecordCopyList(w.now, "agent-b_1", []protection.ShelvedCopy{listed})
	found := w.copies(storage.Retained)[0].Instance
	w.must(w.s.Storage().AttachVolumes(w.now, found, 0, nil))

	if _, b := w.s.Storage().LiveBranch(filesID, 0); b.Source != found || !b.Since.Equal(w.now) {
		t.Errorf("got the branch %+v, want one of %s since %s", b, found, w.now)
	}
}
