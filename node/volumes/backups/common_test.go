package backups

import (
	"testing"
	"time"
)

func TestLatestCommonSkipsBackupsThatOneVolumeLacks(t *testing.T) {
	at := func(seconds ...int64) (l Listing) {
		for _, s := range seconds {
			l.Backups = append(l.Backups, Backup{Time: time.Unix(s, 0), Lineage: "1", Verified: true})
		}
		return l
	}
	if b, found := LatestCommon([]Listing{at(1, 2, 3, 5), at(1, 2, 4)}); !found || b.Time.Unix() != 2 {
		t.Errorf("got %v and %t, want the backup of second 2", b, found)
	}
	if b, found := LatestCommon([]Listing{at(1, 3), at(2, 4)}); found {
		t.Errorf("got %v, although no instant has both backups", b)
	}
}
