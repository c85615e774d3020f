package volumes

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"muster/isolate"
	"muster/node/volumes/archive"
	"muster/node/volumes/wire"
)

func (n *copyNode) allowDirectories() {
	n.cfg.OpenHostPath = func(path string, _ bool) (*os.Root, error) { return os.OpenRoot(path) }
}

// backupOfParts requests a scheduled backup of "a" as /shop/db and "b" as /shop/@wal, of which one is kept.
func backupOfParts(dir string) wire.Request {
	return wire.Request{
		Operation: wire.Backup, Service: "/shop/db", Volumes: onlyA, With: []wire.Companion{withB},
		Store: &wire.Store{Location: dir, Scheduled: true, Keep: 1},
		Parts: []wire.Part{{Service: "/shop/@wal", Volumes: onlyB, Store: &wire.Store{Keep: 1}}},
	}
}

func TestOneArchiveRestoresEachPartFromOneFreeze(t *testing.T) {
	source, target := newSourceNode(t, ""), newCopyNode(t, "")
	source.allowDirectories()
	target.allowDirectories()
	source.countFreezes()
	dir := t.TempDir()
	result, err := source.call(backupOfParts(dir))
	check(t, err)

	file, err := os.Open(result.Location)
	check(t, err)
	defer file.Close()
	m, err := archive.Verify(file)
	if err != nil || len(m.Parts()) != 2 || m.Volumes[0].Directory != "a" {
		t.Fatalf("got %+v and %v, want two parts, of which the first has its usual directory", m, err)
	}

	restore := func(service string, volumes []wire.Volume) error {
		_, err := target.call(wire.Request{
			Operation: wire.Restore, Service: service, Volumes: volumes, Store: &wire.Store{Location: dir},
		})
		return err
	}
	check(t, errors.Join(restore("/shop/db", onlyA), restore("/shop/@wal", onlyB)))
	if got := target.version(); got != "freeze 1" || exists(target.path("b/2")) {
		t.Errorf("got %q, want only each volume's own files, from the first freeze", got)
	}

	check(t, os.Truncate(result.Location, result.Bytes-2))
	expectFailure(t, restore("/shop/db", onlyA), "damaged or incomplete")
}

func TestArchiveExpiresOnlyWithAllItsParts(t *testing.T) {
	source, target := newWriteSet(t)
	target.allowDirectories()
	dir := t.TempDir()
	request := backupOfParts(dir)
	request.FromCopy = true
	backUp := func() string {
		result, err := target.call(request)
		check(t, err)
		return result.Location
	}

	first := backUp()
	_, err := target.followSome(source, 4, onlyA, withB)
	check(t, err)
	second := backUp()
	if files, err := filepath.Glob(dir + "/*"); exists(first) || len(files) != 3 {
		t.Errorf("got %q and %v, want the second archive, its checksum and one reference", files, err)
	}

	_, err = target.followSome(source, 5, onlyA)
	check(t, err)
	_, err = target.call(request)
	expectFailure(t, err, "different instants")

	request.With, request.Parts = nil, nil
	backUp()
	if !exists(second) {
		t.Error("retention has deleted the last backup of the volume that has left the set")
	}
}

func TestBackupOfOneVolumeKeepsSharedArchiveOfSameSecond(t *testing.T) {
	_, target := newWriteSet(t)
	target.allowDirectories()
	request := backupOfParts(t.TempDir())
	request.FromCopy = true // both backups get the time of the pass
	request.Store.Scheduled = false
	shared, err := target.call(request)
	check(t, err)

	request.With = nil
	request.Parts = nil
	single, err := target.call(request)
	check(t, err)
	if single.Location == shared.Location {
		t.Errorf("the backup of one volume has replaced %s", shared.Location)
	}
}

func TestBackupOutlastsATaskThatExitsBeforeItsFreeze(t *testing.T) {
	source := newSourceNode(t, "")
	source.allowDirectories()
	exited := false
	source.onFreeze = func(frozen bool) error {
		if frozen && !exited {
			exited = true
			return isolate.ErrUnknownContainer
		}
		return nil
	}

	_, err := source.call(backupOfParts(t.TempDir()))
	if err != nil || !exited {
		t.Errorf("got %v, and the task has exited: %t", err, exited)
	}
}
