package backups

import (
	"strings"
	"testing"
	"time"
)

func exampleReference() Backup {
	b := Backup{Service: "/shop/db", Time: time.Unix(1e9, 0).UTC(), Lineage: "1000000000aaaaaa", Node: "n.in.example"}
	b.Archive = b.Name()
	b.Service = "/shop/@wal"
	return b
}

func TestReferenceHasTheStateOfItsArchive(t *testing.T) {
	b := exampleReference()
	files := []string{b.Reference(), b.Archive, b.Archive + ChecksumSuffix}
	if got := ForService(b.Service, files[:1]); got != nil {
		t.Errorf("got %v without the archive", got)
	}
	for count := 2; count <= 3; count++ {
		b.Verified = count == 3
		if got := ForService(b.Service, files[:count]); len(got) != 1 || got[0] != b {
			t.Errorf("%q: got %v, want %v", files[:count], got, b)
		}
	}
}

func FuzzReferenceStaysInItsGroup(f *testing.F) {
	for _, archive := range []string{"shop_db", "bank_db", "shop_/../db"} {
		f.Add(strings.Replace(exampleReference().Reference(), "shop_db", archive, 1))
	}
	f.Fuzz(func(t *testing.T, name string) {
		b, ok := ParseReference("/shop/@wal", name)
		if ok && (b.Reference() != name || !strings.HasPrefix(b.File(), "shop_") || strings.Contains(b.File(), "/")) {
			t.Errorf("%q: got %+v", name, b)
		}
	})
}
