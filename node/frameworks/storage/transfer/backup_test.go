package transfer

import (
	"testing"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/storage"
	"muster/node/volumes/wire"
)

func TestScheduledBackupAppliesRetention(t *testing.T) {
	var store *wire.Store
	w := workerWithNode(func(r wire.Request, _ *wire.Writer) *wire.Error {
		store = r.Store
		return nil
	})
	due := storage.BackupStatus{VolumeSet: storage.VolumeSet{Service: "/db"}, Backup: definition.Backup{Keep: 3}}
	must(w.backUpCurrent(t.Context(), due))
	if !store.Scheduled || store.Keep != 3 {
		t.Errorf("got the store %+v, want a scheduled backup that keeps 3", store)
	}
}
