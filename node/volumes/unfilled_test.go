package volumes

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"testing"

	"muster/isolate/isolatetest"
	"muster/node/agent/volume"
	"muster/node/volumes/wire"
	"muster/offers/acl"
	"muster/offers/extension/generation"
)

// storeAgent finds the volumes of a testNode in a real store.
type storeAgent struct{ *groupNode }

func (a storeAgent) Volume(role, id string) (volume.Volume, error) { return a.store.Lookup(role, id) }

func TestGroupCopyWithoutAPassCannotBeUsed(t *testing.T) {
	const id = "_shop/files#11111111-0000"
	n := newGroupNode(t)
	n.cfg.Agent = storeAgent{n}
	check(t, n.store.CreateGroupCopy(id))
	for _, operation := range []string{wire.Backup, wire.VerifyCopy, wire.Settle} {
		_, err := n.call(id, wire.Request{Operation: operation, Generation: generation.First}, io.Discard)
		expectFailure(t, err, "no complete pass")
	}

	check(t, n.store.DiscardGroupCopy(id, generation.First))
	entries, err := n.store.Trash.List(n.store.TrashDirs()...)
	if err != nil || len(entries) > 0 {
		t.Errorf("got the trash %+v (%v), want none for a blank copy", entries, err)
	}
	if _, err := n.store.Lookup("", id); !errors.Is(err, volume.ErrUnknown) {
		t.Errorf("got %v for the discarded copy", err)
	}
}

func TestIncompleteGroupCopyStaysInTheTrash(t *testing.T) {
	const id = "_shop/files#11111111-0000"
	n := newGroupNode(t)
	check(t, n.store.CreateGroupCopy(id))
	dir, err := os.Open(n.path("groups/copies/11111111-0000"))
	check(t, err)
	defer dir.Close()
	check(t, volume.WriteCopy(dir, volume.Copy{First: volume.Location{ID: id}}))

	check(t, n.store.DiscardGroupCopy(id, generation.First))
	entries, err := n.store.Trash.List(n.store.TrashDirs()...)
	if err != nil || len(entries) != 1 || !entries[0].Incomplete {
		t.Fatalf("got the trash %+v (%v), want one incomplete entry", entries, err)
	}
	for name, err := range map[string]error{
		"recall": n.store.RecallGroupCopy(id), "undelete": n.store.UndeleteDirectory(entries[0]),
	} {
		if !errors.Is(err, volume.ErrIncomplete) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestEmptyGroupVolumeThatWasInstalledStaysUsable(t *testing.T) {
	const id = "_shop/empty#11111111-0000"
	n := newGroupNode(t)
	n.cfg.Agent = storeAgent{n}
	unguarded := func(change func() error, _ volume.Location) error { return change() }
	check(t, n.store.CreateGroupCopy(id))
	_, installErr := n.store.InstallGroupCopy(id, generation.First, unguarded)
	_, shelveErr := n.store.ShelveGroupCopy(id, generation.First, unguarded)
	_, err := n.call(id, wire.Request{Operation: wire.Backup}, io.Discard)
	check(t, errors.Join(installErr, shelveErr, err))
	check(t, errors.Join(n.store.DiscardGroupCopy(id, generation.First), n.store.RecallGroupCopy(id)))
}

func TestBlankVolumesAreBackedUpOnlyForTheirInstance(t *testing.T) {
	n := newCopyNode(t, t.TempDir())
	n.own[0].Resource.Disk.Persistence.Principal = new(acl.BuiltInPrincipal)
	_, err := n.call(wire.Request{Operation: wire.Backup}) // as for an orphan, whose node has reported generation 0
	expectError(t, err, volume.ErrBlank.Error())
	_, err = n.call(wire.Request{Operation: wire.Backup, Generation: generation.First})
	check(t, err)

	check(t, os.WriteFile(n.path("b/moved"), nil, 0o600))
	_, err = n.call(wire.Request{Operation: wire.Backup})
	check(t, err)
}

// backupOfRandomData returns an archive of both volumes of a copyNode, with 4 MiB in the second.
func backupOfRandomData(t *testing.T) []byte {
	source := newSourceNode(t, t.TempDir())
	check(t, os.WriteFile(source.path("b/table"), randomBytes(4<<20), 0o600))
	response, done := source.open(wire.Request{Operation: wire.Backup})
	defer done()
	var archive bytes.Buffer
	_, err := response.Await(nil, &archive)
	check(t, err)
	return archive.Bytes()
}

// beginRestore returns when a node has extracted the first half of an archive, and waits for the rest. interrupt closes
// the stream, and waits for the node.
func (n *copyNode) beginRestore(archive []byte) (interrupt func()) {
	for at := range n.own {
		n.own[at].Size = 8 << 20
	}
	n.restart()
	near, far := net.Pipe()
	var serving sync.WaitGroup
	serving.Go(func() { _ = n.Serve(n.t.Context(), far, "leader") }) // it is meant to fail
	serving.Go(func() { _, _ = io.Copy(io.Discard, near) })          // the progress
	out := wire.NewWriter(near)
	check(n.t, out.Send(wire.Request{Operation: wire.Restore, Volumes: copyVolumes, Sequence: n.sequence.Add(1)}))
	_, err := out.Write(archive[:len(archive)/2])
	check(n.t, err)
	if !exists(n.path("a/1")) {
		n.t.Fatal("the extraction has not begun")
	}
	return func() { near.Close(); serving.Wait() }
}

func (n *copyNode) expectDestroyedWithoutTrash() {
	n.t.Helper()
	check(n.t, errors.Join(n.store.Destroy(n.own[0]), n.store.Destroy(n.own[1])))
	if entries, err := n.DeletedVolumes(); err != nil || len(entries) > 0 || exists(n.path("a")) {
		n.t.Errorf("the unfinished restore has left its directory, or the trash %+v (%v)", entries, err)
	}
}

func TestUnfinishedRestoreIsErased(t *testing.T) {
	archive := backupOfRandomData(t)
	t.Run("interrupted", func(t *testing.T) {
		n := newCopyNode(t, t.TempDir())
		n.beginRestore(archive)()
		if exists(n.path("a/1")) || exists(n.path("b/table")) {
			t.Error("the partial data stays in the volumes")
		}
		n.expectDestroyedWithoutTrash()
	})
	t.Run("canceled", func(t *testing.T) {
		n := newCopyNode(t, t.TempDir())
		defer n.beginRestore(archive)()
		n.expectDestroyedWithoutTrash()
	})
	t.Run("crashed", func(t *testing.T) {
		n := newCopyNode(t, t.TempDir())
		n.beginRestore(archive)()
		check(t, n.write("what a killed daemon leaves"))
		n.restart()
		if err := n.store.AdvanceForTask(n.own, generation.First); !errors.Is(err, volume.ErrExtracting) {
			t.Errorf("a launch has returned %v", err)
		}
		_, err := n.call(wire.Request{Operation: wire.Backup, Generation: generation.First})
		expectError(t, err, volume.ErrExtracting.Error())
		n.expectDestroyedWithoutTrash()
	})
}

func TestRepeatedRestoreCompletesTheVolumes(t *testing.T) {
	archive, n := backupOfRandomData(t), newCopyNode(t, t.TempDir())
	n.beginRestore(archive)()
	n.cfg.OpenHostPath = func(path string, _ bool) (*os.Root, error) { return os.OpenRoot(path) }
	check(t, os.WriteFile(n.dir+"/b.tar.zst", archive, 0o600))
	_, err := n.call(wire.Request{Operation: wire.Restore, Store: &wire.Store{Location: n.dir + "/b.tar.zst"}})
	check(t, errors.Join(err, n.store.AdvanceForTask(n.own[:1], generation.First), n.store.Destroy(n.own[1])))
	if entries, err := n.DeletedVolumes(); err != nil || len(entries) != 1 || entries[0].Incomplete {
		t.Errorf("got the trash %+v (%v), want the restored volume", entries, err)
	}
}

func TestOversizedBackupIsRejectedBeforeItsExtraction(t *testing.T) {
	n := newTestNode(t)
	check(t, n.fill("old/data", 3<<10))
	content, err := os.ReadFile(n.backUp("old").Location)
	check(t, err)
	extract := func(prepare func(*volume.Volume)) error {
		c := &call{Volumes: []wire.Volume{{ID: "new", Path: "data"}}}
		check(t, n.openVolumes(c))
		defer closeAll(c.roots)
		prepare(&c.volumes[0])
		_, err := n.extract(t.Context(), c, bytes.NewReader(content))
		if exists(n.path("new/data")) {
			t.Error("the extraction has begun")
		}
		return err
	}

	n.cfg.EnforcesSize = true
	expectFailure(t, extract(func(*volume.Volume) {}), "has 3 MiB, but this node enforces a size of 1 MiB")

	n.cfg.EnforcesSize = false
	isolatetest.SmallDisk(t, n.path("volumes"), "size=2m")
	onWholeDisk := func(v *volume.Volume) {
		v.WholeDisk = true
		v.Dir = v.Disk
	}
	expectFailure(t, extract(onWholeDisk), "the volume's disk has only 2 MiB")
}
