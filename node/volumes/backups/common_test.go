package backups

import (
	"errors"
	"slices"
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
	if b := LatestCommon([]Listing{at(1, 2, 3, 5), at(1, 2, 4)}); len(b) != 2 || b[0].Time.Unix() != 2 || b[0] != b[1] {
		t.Errorf("got %v, want the backups of second 2", b)
	}
	if b := LatestCommon([]Listing{at(1, 3), at(2, 4)}); b != nil {
		t.Errorf("got %v, although no instant has both backups", b)
	}
}

func TestManualBackupsOfOneSecondShareNoInstant(t *testing.T) {
	db := Backup{Service: "/db", Time: time.Unix(1, 0), Lineage: "1", Verified: true, Manual: true}
	wal := db
	wal.Service = "/@wal"
	if b, err := At([]Backup{wal}, Query{}, db); !errors.Is(err, ErrNoBackup) {
		t.Errorf("got %v and %v for separate files, want ErrNoBackup", b, err)
	}
	if b := LatestCommon([]Listing{{Backups: []Backup{db}}, {Backups: []Backup{wal}}}); b != nil {
		t.Errorf("got %v for separate files, want no backups", b)
	}

	part := wal
	part.Archive = db.Name()
	b := LatestCommon([]Listing{{Backups: []Backup{db}}, {Backups: []Backup{part, wal}}})
	if !slices.Equal(b, []Backup{db, part}) {
		t.Errorf("got %v, want both parts of one file", b)
	}
}
