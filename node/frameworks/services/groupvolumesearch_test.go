package services

import (
	"strings"
	"testing"

	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
)

// finishSearches reports backups of the group volume, and none of anything else.
func (w filesWorld) finishSearches(found ...backups.Backup) {
	for _, search := range w.s.Storage().BackupSearches() {
		if search.Service == filesID {
			w.s.Storage().FinishBackupSearch(w.now, search, found)
		} else {
			w.s.Storage().FinishBackupSearch(w.now, search, nil)
		}
	}
}

func (w filesWorld) finishRestore() {
	w.t.Helper()
	w.arrange()
	w.report(storage.Copied)
	w.arrange()
}

func TestNewGroupVolumeWithBackupsWaits(t *testing.T) {
	for name, release := range map[string]func(filesWorld){
		"for a wipe": func(w filesWorld) { w.must(w.s.Storage().WipeVolumes(w.now, w.copies(storage.Lost)[0].Instance, nil)) },
		"for a restore": func(w filesWorld) {
			r := storage.MoveRequest{Kind: storage.Restore, Service: "/shop/web", Archive: "/backups"}
			_, err := w.s.Storage().StartMove(w.now, r, w.machines("a"))
			w.must(err)
			w.finishRestore()
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFilesWorld(newWorld(t))
			w.deploy(filesBackup)
			w.expectLaunch("a", false)
			w.steps("lead")
			w.expectLaunch("a", false)
			w.finishSearches(backups.Backup{})
			w.steps("lead")
			w.expectLaunch("a", false)
			if got := w.s.Storage().Backups(); len(got) != 1 || !strings.Contains(got[0].Error, "has backups but no volume") {
				t.Errorf("got the status %+v", got)
			}
			if got := w.s.Storage().ExplainLoss(w.copies(storage.Lost)[0].Service, 0).Remedy; !strings.Contains(got, "to start empty") {
				t.Errorf("got the remedy %q, want both choices", got)
			}
			release(w)
			w.expectLaunch("a", true)
		})
	}
}

func TestNewGroupVolumeOfGlobalServiceWaitsOnlyOnHostsWithBackups(t *testing.T) {
	w := newFilesWorld(newWorld(t))
	w.deploy(`"mode":"global",` + filesBackup)
	w.finishSearches(backups.Backup{Node: "b-1"}, backups.Backup{Node: "c-1"})
	w.expectLaunch("b_1", false)
	w.expectLaunch("a", true)
	w.steps("nodes a b_1 c_1")
	w.expectLaunch("c_1", false)
	_, err := w.s.Storage().StartMove(w.now, storage.MoveRequest{
		Kind: storage.Restore, Service: filesID, Index: new(0), Archive: "/backups",
	}, w.machines("a", "b_1"))
	w.must(err)
	w.finishRestore()
	w.expectLaunch("b_1", true)
}

func TestServiceWithPersistentVolumeIgnoresManualBackupsOfItsGroupVolume(t *testing.T) {
	for _, manual := range []bool{false, true} {
		w := newFilesWorld(newWorld(t))
		w.deploy(filesBackup, `{"containerPath":"data","mode":"RW","persistent":{"size":100}}`)
		w.finishSearches(backups.Backup{Manual: manual})
		w.expectLaunch("a", manual)
	}
}

func TestGroupVolumeInUseIsNotSearchedFor(t *testing.T) {
	w := newFilesWorld(newWorld(t))
	w.deploy(`"instances":1`)
	w.runOnA()
	if w.deploy(filesBackup); len(w.s.Storage().BackupSearches()) > 0 || len(w.s.Storage().Backups()) != 1 {
		t.Errorf("got the searches %+v and the backups %+v", w.s.Storage().BackupSearches(), w.s.Storage().Backups())
	}
}

func TestDeletedGroupVolumeIgnoresItsBackupsUnlessItWasNeverRestored(t *testing.T) {
	w := newFilesWorld(newWorld(t))
	w.deploy(filesBackup)
	w.finishSearches(backups.Backup{})
	if w.steps("stop /shop/web force", "wait 5s"); len(w.s.Storage().Volumes(nil)) > 0 {
		t.Fatalf("the deleted service has left %+v", w.s.Storage().Volumes(nil))
	}
	if w.deploy(filesBackup); len(w.s.Storage().BackupSearches()) != 1 {
		t.Fatal("the backups are ignored, although they were never restored")
	}
	w.finishSearches()
	w.runOnA()
	task := w.names[w.s.services["/shop/web"].sortedInstances()[0].Task]
	w.steps("stop /shop/web force", "is "+task+" KILLED", "wait 2m")
	for _, a := range w.s.Storage().Arrangements(w.now) {
		w.s.Storage().FinishArrangement(w.now, protection.ArrangementReport{Arrangement: a, Error: "deleted", Replaced: true})
	}
	if w.steps("wait 5s", "lead"); w.s.services[filesID] != nil {
		t.Fatal("the deleted volume is still tracked")
	}
	w.deploy(filesBackup)
	w.expectLaunch("a", true)
}

func TestFirstRestoreRestartsAReaderOfTheEmptyGroupVolume(t *testing.T) {
	w := newFilesWorld(newWorld(t))
	w.steps(`run :: {"id":"/shop/site","cmd":"serve",
		"container":{"volumes":[{"containerPath":"files","mode":"RO","groupVolume":"files"}]}}`)
	w.runOnA()
	w.deploy(filesBackup)
	w.finishSearches(backups.Backup{})
	r := storage.MoveRequest{Kind: storage.Restore, Service: filesID, Archive: "/backups"}
	_, err := w.s.Storage().StartMove(w.now, r, w.machines("a"))
	w.must(err)
	if w.finishRestore(); w.s.services["/shop/site"].sortedInstances()[0].Killed.IsZero() {
		t.Error("the reader keeps running")
	}
}

func TestUnreadableStoreOfGroupVolumeFailsTheDeployment(t *testing.T) {
	w := newFilesWorld(newWorld(t))
	w.deploy(filesBackup)
	for _, search := range w.s.Storage().BackupSearches() {
		w.s.Storage().FailBackupSearch(w.now, search, "no such directory", true)
	}
	w.expectLaunch("a", false)
	if v := w.s.Summary(w.now, "/shop/web").Verdict; v.Kind != FailureBackupStore {
		t.Errorf("got %+v", v)
	}
}
