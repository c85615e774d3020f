package volumes

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/isolate/history"
	"muster/node/volumes/wire"
)

// scheduled returns a request for the scheduled backups of /db, of which one is kept.
func (n *testNode) scheduled(operation string) wire.Request {
	store := &wire.Store{Location: n.path("backups"), Scheduled: true, Keep: 1}
	return wire.Request{Operation: operation, Service: "/db", Store: store}
}

func (n *testNode) backUp(id string) wire.Result {
	n.t.Helper()
	result, err := n.call(id, n.scheduled(wire.Backup), nil)
	check(n.t, err)
	return result
}

// backUpLongAgo returns the location of a backup that seems to be a thousand years old.
func (n *testNode) backUpLongAgo(id string) string {
	n.t.Helper()
	files, err := filepath.Glob(n.backUp(id).Location + "*")
	check(n.t, err)
	for at, name := range files {
		files[at] = strings.Replace(name, "/db-0-2", "/db-0-1", 1)
		check(n.t, os.Rename(name, files[at]))
	}
	return files[0]
}

func exists(name string) bool { _, err := os.Stat(name); return err == nil }

func expectFailure(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got error %v, want one with %q", err, text)
	}
}

func TestReplacementNeitherPrunesNorHidesTheBackupsOfALostVolume(t *testing.T) {
	n := newTestNode(t)
	check(t, os.WriteFile(n.path("old/log"), []byte("data"), 0o600))
	good := n.backUpLongAgo("old")
	if n.backUp("new"); !exists(good) {
		t.Fatal("the backup of the empty replacement has deleted that of the lost volume")
	}
	restore := n.scheduled(wire.Restore)
	_, err := n.call("new", restore, nil)
	expectFailure(t, err, filepath.Base(good))

	lost, err := history.Read(n.path("old"))
	check(t, err)
	restore.Sequence, restore.Store.Lineage = 1, lost.Lineage
	_, err = n.call("new", restore, nil)
	check(t, err)
	if !exists(n.path("new/log")) || n.backUp("new").Lineage != lost.Lineage || exists(good) {
		t.Error("the restored volume does not continue the data, the lineage and the retention of the lost one")
	}
}

func TestBackupDeletesOnlyItsOwnPartialFiles(t *testing.T) {
	n := newTestNode(t)
	own := n.path("backups/." + filepath.Base(n.backUpLongAgo("old")) + partialSuffix)
	other := strings.Replace(own, ".db-0", ".db-1", 1)
	check(t, os.WriteFile(own, nil, 0o600))
	check(t, os.WriteFile(other, nil, 0o600))
	if n.backUp("old"); exists(own) || !exists(other) {
		t.Errorf("its own file exists: %v; that of another instance exists: %v", exists(own), exists(other))
	}
}
