package services

import (
	"encoding/json"
	"testing"

	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
)

func TestHostsThatShareABackupNameWaitForAUser(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes shop_1 shop-1")
	w.createBackedUp("global", "restore")
	w.s.Storage().FinishBackupSearch(w.now, w.s.Storage().BackupSearches()[0], []backups.Backup{{Node: "shop-1"}})
	w.wantStart("shop_1", false)
	if w.wantStart("shop-1", false); len(w.s.Storage().Moves()) > 0 {
		t.Fatalf("got the moves %+v, want no automatic restore", w.s.Storage().Moves())
	}
	for _, index := range []int{1, 0} {
		i := w.s.services["/db"].volume.InstanceAt(index)
		w.wantStart(i.Host, false)
		w.must(w.s.Storage().WipeVolumes(w.now, i.ID(), nil))
		w.steps("lead")
		w.wantStart(i.Host, true)
	}
}

func TestLateHostThatSharesABackupNameWaitsForAUser(t *testing.T) {
	for first, second := range map[string]string{"shop_1": "shop-1", "shop-1": "shop_1"} {
		w := moveWorld{newWorld(t)}
		w.steps("nodes " + first)
		w.createBackedUp("global", "restore")
		w.s.Storage().FinishBackupSearch(w.now, w.s.Storage().BackupSearches()[0], []backups.Backup{{Node: "shop-1"}})
		w.wantStart(first, false)
		w.report(storage.Copied)
		w.wantStart(first, true)
		w.steps("is db#1 RUNNING", "nodes shop_1 shop-1", "lead", "is db#1 RUNNING")
		w.wantStart(second, false)
	}
}

func TestExcludedHostCannotClaimABackupName(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes shop_1 shop-1", `run :: {"id":"/db","cmd":"serve","mode":"global",
		"constraints":[["hostname","IS","shop_1"]],"backup":{"schedule":"* * * * *","to":"/backups","onLoss":"restore"},
		"container":{"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":100}}]}}`)
	w.s.Storage().FinishBackupSearch(w.now, w.s.Storage().BackupSearches()[0], []backups.Backup{{Node: "shop-1"}})
	if w.wantStart("shop_1", false); len(w.s.Storage().Moves()) != 1 {
		t.Errorf("got the moves %+v, want the restore", w.s.Storage().Moves())
	}
}

func TestMatchedBackupNameSurvivesAFailover(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.steps("nodes shop_1")
	w.createBackedUp("global", "")
	w.s.Storage().FinishBackupSearch(w.now, w.s.Storage().BackupSearches()[0], []backups.Backup{{Node: "shop-1"}})
	w.steps("offer shop_1"+moveResources, "lead", "wait 61s") // the schedule makes the new leader store the record again
	var stored protection.Backups
	w.must(json.Unmarshal(w.entries[backupKeys+"/db"], &stored))
	if len(stored.FoundHosts["shop-1"]) != 1 {
		t.Errorf("got %v, want shop_1", stored.FoundHosts)
	}
}
