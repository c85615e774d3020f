package trash

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"muster/isolate/isolatetest"
)

// disk is a file system with one bin.
type disk struct {
	*Trash
	t        *testing.T
	dir, bin string
}

func newDisk(t *testing.T) *disk {
	dir := t.TempDir()
	return (&disk{t: t, dir: dir, bin: filepath.Join(dir, "bin")}).restart()
}

func (d *disk) restart() *disk {
	d.Trash = New(slog.New(slog.DiscardHandler))
	return d
}

func (d *disk) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// create returns a new directory with a file of the same name.
func (d *disk) create(name string) string {
	dir := filepath.Join(d.dir, name)
	d.must(errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, name), []byte(name), 0o600)))
	return dir
}

func (d *disk) discard(dir string) Entry {
	e, err := d.Put(d.bin, dir, "", Item{ID: filepath.Base(dir), WholeDisk: dir == d.dir})
	d.must(err)
	return e
}

func (d *disk) ids() (ids []string) {
	entries, err := d.List(d.bin)
	d.must(err)
	for _, e := range entries {
		ids = append(ids, e.ID)
	}
	return ids
}

func (d *disk) want(ids ...string) {
	d.t.Helper()
	if got := d.ids(); !slices.Equal(got, ids) {
		d.t.Fatalf("the trash holds %q, want %q", got, ids)
	}
}

func exists(path ...string) bool {
	_, err := os.Lstat(filepath.Join(path...))
	return err == nil
}

func succeed() error { return nil }

func TestEntryExpiresByRunningTimeAndNotByClock(t *testing.T) {
	d := newDisk(t)
	e := d.discard(d.create("a"))
	e.Deleted = time.Unix(0, 0)
	d.must(e.save())
	for range 24 {
		d.must(d.restart().AdvanceAges(time.Hour, d.bin))
	}
	d.want("a")
	d.must(d.AdvanceAges(time.Hour, d.bin))
	if exists(e.dir) {
		t.Error("the entry has outlived its period")
	}
}

func TestReclaimErasesOldestFirstAndOnlyAsNeeded(t *testing.T) {
	d := newDisk(t)
	for _, name := range []string{"d", "c", "b", "a"} {
		d.restart().discard(d.create(name))
	}
	d.must(d.Reclaim(d.dir, func() bool { return len(d.ids()) <= 2 }))
	d.want("b", "a")

	other := t.TempDir()
	isolatetest.SmallDisk(t, other, "size=1m")
	d.must(d.Reclaim(other, func() bool { return false }))
	d.want("b", "a")
}

func TestPutWorksOnFullDisk(t *testing.T) {
	d := newDisk(t)
	isolatetest.SmallDisk(t, d.dir, "size=128k")
	a, b, c, staged := d.create("a"), d.create("b"), d.create("c"), d.create("staged")
	fill := func() {
		if err := os.WriteFile(filepath.Join(d.dir, "fill"), make([]byte, 1<<20), 0o600); !isFull(err) {
			t.Fatalf("filling the disk: %v", err)
		}
	}
	d.discard(a)
	fill()
	e := d.discard(b)
	d.want("b")
	d.must(d.Erase(e, ""))
	fill()
	if _, err := d.Put(d.bin, c, staged, Item{}); !isFull(err) || !exists(c, "c") {
		t.Fatalf("a replacement without space returned %v, want it to fail and keep the data", err)
	}
	if e := d.discard(c); e.Name() != "" || exists(c) {
		t.Errorf("got the entry %q, want the data erased", e.Name())
	}
}

func TestRestoreNeverOverwrites(t *testing.T) {
	for _, whole := range []bool{false, true} {
		d := newDisk(t)
		dir := d.create("a")
		if whole {
			dir = d.dir
		}
		e := d.discard(dir)
		d.must(os.MkdirAll(filepath.Join(dir, "newer"), 0o700))
		if err := d.Restore(e, dir, succeed); !errors.Is(err, ErrOccupied) {
			t.Fatalf("whole disk %t: got %v, want ErrOccupied", whole, err)
		}
		d.must(os.Remove(filepath.Join(dir, "newer")))
		d.must(d.Restore(e, dir, succeed))
		if d.want(); !exists(d.dir, "a", "a") || whole && exists(d.bin) {
			t.Errorf("whole disk %t: the directory is not as it was", whole)
		}
	}
}

func TestInterruptedCallsAreResumed(t *testing.T) {
	d := newDisk(t)
	d.create("a")
	e := d.discard(d.dir)
	d.create("b") // as if Put had not reached it
	if again := d.restart().discard(d.dir); again.Name() != e.Name() {
		t.Fatal("the disk's data is split between two entries")
	}
	if err := d.Restore(e, d.dir, func() error { return os.ErrClosed }); err == nil {
		t.Fatal("Restore ignored a failed commit")
	}
	d.must(os.Rename(filepath.Join(d.dir, "b"), filepath.Join(e.Data(), "b"))) // as if Restore had not reached it
	d.must(d.restart().AdvanceAges(2*DefaultRetention, d.bin))
	if err := d.RemoveBin(d.bin, ""); !errors.Is(err, ErrRestoring) {
		t.Fatalf("erasing a partly restored entry: got %v, want ErrRestoring", err)
	}
	if d.must(d.Restore(e, d.dir, succeed)); !exists(d.dir, "a", "a") || !exists(d.dir, "b", "b") {
		t.Fatal("the restored data is incomplete")
	}

	e = d.discard(d.create("c"))
	d.must(d.dropRecord(e))
	if err := d.restart().Restore(e, filepath.Join(d.dir, "c"), succeed); !errors.Is(err, ErrUnknown) {
		t.Errorf("restoring a partly erased entry: got %v, want ErrUnknown", err)
	}
	if d.must(d.AdvanceAges(0, d.bin)); exists(e.dir) {
		t.Error("the partly erased entry was left")
	}
}

func TestDamagedRecordKeepsData(t *testing.T) {
	d := newDisk(t)
	e := d.discard(d.create("a"))
	d.must(os.Truncate(e.recordFile(), 5))
	if d.must(d.AdvanceAges(time.Hour, d.bin)); !exists(e.Data(), "a") {
		t.Error("the data was erased")
	}
}

func TestFailedRestoreLeavesEntryErasable(t *testing.T) {
	d := newDisk(t)
	dir := d.create("a")
	e := d.discard(dir)
	d.must(os.Symlink("missing", dir))
	if err := d.Restore(e, dir, succeed); err == nil || !exists(e.Data(), "a") {
		t.Fatalf("restoring over a link: got %v, want it to fail and keep the data", err)
	}
	d.must(d.Erase(e, ""))
}

// On ext4, a rename needs space when the target directory grows.
func TestFullWholeDiskLeavesNoIncompleteEntry(t *testing.T) {
	isolatetest.NeedRoot(t)
	_, missing := exec.LookPath("mkfs.ext4")
	isolatetest.SkipUnless(t, missing == nil, "mkfs.ext4")
	d, image := newDisk(t), filepath.Join(t.TempDir(), "image")
	d.must(exec.Command("mkfs.ext4", "-q", "-b", "1024", "-O", "^has_journal", image, "4096").Run())
	d.must(exec.Command("mount", "-o", "loop,nodelalloc", image, d.dir).Run())
	t.Cleanup(func() { d.must(exec.Command("umount", d.dir).Run()) })
	const files = 80
	for n := range files {
		d.must(os.WriteFile(filepath.Join(d.dir, fmt.Sprintf("%0200d", n)), make([]byte, 16<<10), 0o600))
	}
	slack := filepath.Join(d.dir, "slack")
	d.must(os.WriteFile(slack, make([]byte, 12<<10), 0o600))
	fill, err := os.Create(filepath.Join(d.dir, "fill"))
	for err == nil {
		_, err = fill.Write(make([]byte, 1024))
	}
	d.must(errors.Join(fill.Close(), os.Remove(slack)))
	e := d.discard(d.dir)
	if kept, _ := os.ReadDir(e.Data()); len(d.ids()) > 0 && len(kept) < files {
		t.Errorf("the trash offers an entry with only %d of the %d files", len(kept), files)
	}
}

func TestMovingADisksContentsReplacesNoFile(t *testing.T) {
	if err := moveContents(newDisk(t).create("a"), newDisk(t).create("a"), ""); !errors.Is(err, ErrOccupied) {
		t.Errorf("got %v, want ErrOccupied", err)
	}
}
