package cluster

import (
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/services/marathon"
)

func TestReplacePromisesNoRestoreFromTheLostDisk(t *testing.T) {
	for _, sameDisk := range []bool{false, true} {
		var b marathon.BackupStatus
		b.Time, b.SameDisk = time.Now(), sameDisk
		got := describeRestore(marathon.VolumeSet{Index: new(0)}, []marathon.BackupStatus{b})
		if strings.Contains(got, "will be restored") == sameDisk {
			t.Errorf("sameDisk=%v: got %q", sameDisk, got)
		}
	}
}
