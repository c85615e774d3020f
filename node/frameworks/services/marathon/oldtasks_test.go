package marathon

import (
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
)

func TestEachUnresponsiveNodeWithAnOldTaskGetsOneWarning(t *testing.T) {
	on := func(host, id, state string) services.VolumeSet {
		return services.VolumeSet{Reservation: placement.Reservation{Instance: id, Host: host}, State: state}
	}
	replaced := []services.VolumeSet{
		on("cut-off", "db", services.InUse), on("cut-off", "wal", services.Waiting),
		on("reachable", "files", services.InUse), on("idle", "spare", services.Spare),
	}
	got := describeOldTasks(replaced, []string{"db", "wal", "spare"})
	if len(got) != 1 || !strings.Contains(got[0], "the old task may still run on cut-off") {
		t.Errorf("got %q", got)
	}
}
