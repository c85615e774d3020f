package volumes

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"testing"

	"muster/isolate/isolatetest"
	"muster/node/agent/diskspace"
	"muster/node/volumes/wire"
)

// newCrampedNode returns a node whose disk has 1 MiB to spare, and whose volume "old" holds 700 KiB.
func newCrampedNode(t *testing.T) *testNode {
	n := newTestNode(t)
	isolatetest.SmallDisk(t, n.path("volumes"), "size=4m")
	isolatetest.SmallDisk(t, n.path("backups"), "size=2m") // no task uses it, so it has no reserve
	n.cfg.Reserve = 0.75
	check(t, n.fill("old/data", 700))
	return n
}

// FreeSpace treats the file "image" as a cache.
func (n *testNode) FreeSpace(r diskspace.Request) (bool, error) {
	err := os.RemoveAll(r.Dir + "/image")
	if r.UpTo >= diskspace.Trash && r.Missing() > 0 {
		err = errors.Join(err, os.RemoveAll(r.Dir+"/trash"))
	}
	return r.Missing() <= 0, err
}

func (n *testNode) CachedBytes(dir string) int64 {
	info, err := os.Stat(dir + "/image")
	if err != nil {
		return 0
	}
	return info.Size()
}

func (n *testNode) fill(name string, kib int) error {
	data := make([]byte, kib<<10)
	rand.Read(data)
	return os.WriteFile(n.path(name), data, 0o600)
}

// awaitStep waits until a request reports a step, and calls then. It returns the request's error.
func (n *testNode) awaitStep(response io.Reader, step string, then func()) error {
	n.t.Helper()
	_, err := wire.NewReader(response).Await(func(p wire.Progress) {
		if p.Step == step && then != nil {
			then()
			then = nil
		}
	}, nil)
	if then != nil {
		n.t.Fatalf("the request has ended without the step %q (%v)", step, err)
	}
	return err
}

func TestBackupsAndRestoresWaitForReservedSpace(t *testing.T) {
	n := newCrampedNode(t)
	for _, c := range [][2]string{{wire.Backup, "old"}, {wire.Restore, "new"}} {
		other, err := n.reserve(t.Context(), &call{}, []claim{{dir: n.path("volumes"), most: 700 << 10}})
		check(t, err)
		check(t, n.awaitStep(n.open("leader", c[1], n.scheduled(c[0])), "waiting for disk space", other.release))
	}
	check(t, n.fill("volumes/trash", 700))
	if n.backUp("old"); !exists(n.path("volumes/trash")) {
		t.Error("a temporary copy has erased the trash")
	}
	r := n.scheduled(wire.Restore)
	r.Sequence = 1
	_, err := n.call("new", r, nil)
	expectFailure(t, err, "to spare")
	if len(n.space.held) > 0 {
		t.Error("a reservation was not released")
	}
}

func TestBackupStopsAtTheDiskReserve(t *testing.T) {
	n := newCrampedNode(t)
	sameDisk := n.scheduled(wire.Backup)
	sameDisk.Store.Location = n.path("volumes")
	_, err := n.call("old", sameDisk, nil)
	expectFailure(t, err, "disk_reserve")

	n.onFreeze = func(bool) error { return n.fill("old/grown", 8<<10) }
	_, err = n.call("old", n.scheduled(wire.Backup), nil)
	expectFailure(t, err, "disk_reserve")
}

func TestRestoreStopsAtTheDiskReserve(t *testing.T) {
	n := newCrampedNode(t)
	content, err := os.ReadFile(n.backUp("old").Location)
	check(t, err)
	c := &call{Volumes: []wire.Volume{{ID: "new", Path: "data"}}}
	check(t, n.openVolumes(c))
	defer closeAll(c.roots)
	fillDisk := writerFunc(func(p []byte) (int, error) { return len(p), n.fill("volumes/other", 2<<10) })
	half := len(content) / 2
	in := io.MultiReader(bytes.NewReader(content[:half]), io.TeeReader(bytes.NewReader(content[half:]), fillDisk))
	if _, err := n.extract(t.Context(), c, in); !errors.Is(err, errReserveReached) {
		t.Errorf("got error %v, want %v", err, errReserveReached)
	}
}

func TestRestoreErasesNoTrashForTheSizeInAManifest(t *testing.T) {
	n := newGroupNode(t)
	check(t, n.fill("groups/_shop/files/data", 700))
	backup := n.run(wire.Backup, n.current(), "")
	check(t, os.Truncate(backup.Location, backup.Bytes-1))
	n.cfg.Reserve = 1
	check(t, os.MkdirAll(n.path("groups/trash"), 0o700))
	check(t, os.WriteFile(n.path("groups/trash/other"), []byte("deleted"), 0o600))
	n.run(wire.Restore, n.current(), "to spare")
	n.expectFile("trash/other", "deleted")
}

func TestUnusedImagesCountAsFreeSpace(t *testing.T) {
	n := newCrampedNode(t)
	dir := n.path("volumes")
	restore := n.scheduled(wire.Restore)
	for _, c := range []struct {
		name string
		run  func() error
	}{
		{"backup", func() error { _, err := n.call("old", n.scheduled(wire.Backup), nil); return err }},
		{"restore", func() error { _, err := n.call("new", restore, nil); return err }},
		{"move", func() error { return n.ensureSpace(dir, 700<<10, diskspace.Trash) }},
		{"write", func() error { return n.checkReserve(dir, 700<<10) }},
	} {
		check(t, n.fill("volumes/image", 1000))
		if err := c.run(); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
	}
	isolatetest.SmallDisk(t, dir, "size=8m")
	n.cfg.Reserve = 0
	check(t, n.fill("volumes/image", 6<<10))
	check(t, n.checkHeadroom(dir, 1))
}
