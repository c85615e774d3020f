package mover

import (
	"testing"

	"muster/node/frameworks/services"
	"muster/node/volumes/wire"
)

func TestTrackedVolumeFindsItsManualBackups(t *testing.T) {
	for _, v := range []wire.GroupVolume{{Group: "/", Name: "data"}, {Group: "/shop", Name: "compose/my_data @1"}} {
		if got := services.GroupVolumeID(v.Group, v.Name); got != v.BackupID() {
			t.Errorf("got the ID %q, but backups have %q", got, v.BackupID())
		}
	}
}
