package services

import (
	"fmt"
	"testing"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

// newDueWorld has a backup of /db due, and no further one scheduled for months.
func newDueWorld(t *testing.T) moveWorld {
	w := newBackedUpWorld(t, "replicated", "restore")
	w.steps("wait 61s", `change /db force :: {"backup":{"schedule":"0 0 1 7 *","to":"/backups"}}`)
	return w
}

func (w moveWorld) backupRuns() bool {
	runnable, _ := w.s.Storage().RunnableBackups()
	return len(runnable) > 0
}

func (w moveWorld) finishBackup(location string, sameDisk bool) {
	w.s.Storage().FinishBackup(w.now, "/db", 0, protection.BackupResult{
		Source: w.s.Storage().Backups()[0].Instance, Time: w.now, Location: location, Lineage: location, SameDisk: sameDisk,
	})
}

func TestFailedBackupIsRetriedWithBackoffAndOneWrite(t *testing.T) {
	w, attempts, writes := newDueWorld(t), 0, 0
	for end := w.now.Add(3 * time.Hour); w.now.Before(end); w.now = w.now.Add(time.Second) {
		if w.s.Tick(w.now); w.backupRuns() {
			attempts++
			w.s.Storage().FinishBackup(w.now, "/db", 0, protection.BackupResult{Error: fmt.Sprint("failure ", attempts)})
		}
		entries, _, _ := w.s.TakeOutput()
		writes += len(entries)
	}
	if attempts != 8 || writes != 1 {
		t.Errorf("got %d attempts and %d writes in three hours, want 8 and 1", attempts, writes)
	}
	if w.steps(`change /db force :: {"backup":{"schedule":"0 0 1 7 *","to":"/other"}}`); !w.backupRuns() {
		t.Error("a corrected definition is not tried immediately")
	}
}

func TestBackupWaitsOutsideTheQueueUntilItsNodeReturns(t *testing.T) {
	for _, failures := range []int{0, 10} {
		w, offline := newDueWorld(t), map[string]bool{"agent-a": true}
		w.cluster.Unresponsive = func() map[string]bool { return offline }
		for range failures {
			w.s.Storage().PostponeBackup(w.now, "/db", 0)
		}
		if w.steps("wait 2m"); w.backupRuns() || !w.s.Storage().Backups()[0].Offline {
			t.Fatalf("after %d failures: the backup does not wait for its node", failures)
		}
		clear(offline)
		if w.steps("wait 6s"); !w.backupRuns() {
			t.Errorf("after %d failures: the backup does not run when its node returns", failures)
		}
	}
}

func TestBackupOnTheSameDiskDoesNotCount(t *testing.T) {
	w := newDueWorld(t)
	w.finishBackup("mounted", false)
	safe := w.now
	w.steps("wait 1m")
	w.finishBackup("unmounted", true)
	if w.steps("wait 30s"); !w.backupRuns() || w.s.Storage().Backups()[0].Due || !w.s.Storage().Backups()[0].Restorable.Equal(safe) {
		t.Errorf("got %+v, want a check for another disk, and only the earlier backup to count", w.s.Storage().Backups())
	}
}

func TestBackupsFollowRestoreAndRevert(t *testing.T) {
	w := newDueWorld(t)
	w.finishBackup("tuesday", false)
	tuesday, monday, original := w.now, w.now.Add(-24*time.Hour), w.s.Storage().Backups()[0].Instance
	want := func(location string, taken time.Time) {
		t.Helper()
		w.steps("wait 1s", "lead")
		q, live := w.s.Storage().LiveBranch("/db", 0)
		if live.Location != location || !w.s.Storage().Backups()[0].Restorable.Equal(taken) || q.Since.Before(tuesday) || !w.backupRuns() {
			t.Fatalf("got %+v and %+v, want the backup %s, and another one due", q, live, location)
		}
	}
	w.restore("a")
	w.steps("offer a" + moveResources)
	w.must(w.s.Storage().ReportMove(w.now, storage.MoveReport{
		ID: w.move().ID, Attempt: w.move().Attempt, Outcome: storage.Copied,
		Transfer: storage.Transfer{Archive: "monday", BackupTime: monday},
	}))
	w.steps("is db#1 KILLED")
	w.report(storage.Finalized)
	w.s.Storage().FinishBackup(w.now, "/db", 0, protection.BackupResult{Source: original, Location: "late"})
	want("monday", monday)

	w.finishBackup("branch", false)
	w.must(w.s.Storage().RevertMove(w.now, w.move().ID, []placement.Machine{w.machine("a", moveResources)}))
	w.report(storage.Copied)
	w.report(storage.Finalized)
	want("tuesday", tuesday)
}

func TestManualBackupRetriesTheFailedScheduledOne(t *testing.T) {
	w := newDueWorld(t)
	w.s.Storage().FinishBackup(w.now, "/db", 0, protection.BackupResult{Error: "disk full"})
	if w.steps("wait 1s"); w.backupRuns() {
		t.Fatal("the failed backup has no backoff")
	}
	w.s.Storage().RecordManualBackup("/db", 0, protection.BackupResult{Source: w.s.Storage().Backups()[0].Instance, Time: w.now})
	if w.steps("wait 1s"); !w.backupRuns() {
		t.Error("the failure is reported until the backoff ends")
	}
}
