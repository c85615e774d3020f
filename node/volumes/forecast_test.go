package volumes

import (
	"os"
	"testing"
)

func (n *testNode) expectShortages(when string, directories ...string) {
	n.t.Helper()
	found := n.Shortages()
	if len(found) != len(directories) {
		n.t.Fatalf("%s: got %+v, want shortages in %q", when, found, directories)
	}
	for i, s := range found {
		if s.Service != "/db" || s.Directory != n.path(directories[i]) || s.Needed <= s.Spare {
			n.t.Errorf("%s: got %+v, want a shortage in %s", when, s, directories[i])
		}
	}
}

func TestShortageIsFoundBeforeTheNextBackup(t *testing.T) {
	n := newCrampedNode(t)
	n.backUp("old")
	n.expectShortages("after a backup")
	check(t, n.fill("volumes/image", 700))
	n.expectShortages("with an unused image")
	check(t, os.Rename(n.path("volumes/image"), n.path("volumes/data")))
	n.expectShortages("with other data", "volumes")
	check(t, os.RemoveAll(n.path("old")))
	n.expectShortages("without the volume")
}

func TestBackupFindsThatItsDestinationCannotTakeAnother(t *testing.T) {
	n := newCrampedNode(t)
	check(t, n.fill("backups/other", 1000))
	n.backUp("old")
	n.expectShortages("after a backup", "backups")
}
