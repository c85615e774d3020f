package storage

import (
	"testing"

	"muster/node/frameworks/storage/protection"
)

func TestReplacedBackupResultsAreStored(t *testing.T) {
	cat := newCatalog()
	cat.backups.records["/db"] = &backupRecord{
		Backups: protection.Backups{Instances: map[int]*protection.BackupResult{0: {}, 1: {}}},
	}
	cat.backups.replaceResults("/db", map[int]*protection.BackupResult{0: {Due: true}})
	stored := map[string]string{"result/0/db": "{}", "result/1/db": "{}"}
	writes, _ := cat.driver.TakeOutput()
	for _, e := range writes {
		stored[e.GetKey()] = string(e.GetValue())
	}
	if stored["result/0/db"] != `{"due":true}` || stored["result/1/db"] != "" {
		t.Errorf("got %q, want index 0 due and index 1 deleted", stored)
	}
}
