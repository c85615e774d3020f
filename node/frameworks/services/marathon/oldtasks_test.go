package marathon

import (
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
)

func TestEachUnresponsiveNodeWithAnOldTaskGetsOneWarning(t *testing.T) {
	on := func(host, id, state string) storage.VolumeSet {
		return storage.VolumeSet{Reservation: placement.Reservation{Instance: id, Host: host}, State: state}
	}
	replaced := []storage.VolumeSet{
		on("cut-off", "db", storage.InUse), on("cut-off", "wal", storage.Waiting),
		on("reachable", "files", storage.InUse), on("idle", "spare", storage.Spare),
	}
	got := describeOldTasks(replaced, []string{"db", "wal", "spare"})
	if len(got) != 1 || !strings.Contains(got[0], "the old task may still run on cut-off") {
		t.Errorf("got %q", got)
	}
}
