package isolatetest

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"muster/isolate/durable"
)

// PowerCutDisk mounts a small ext4 file system until the test ends. cut returns a second directory, with the files as a
// power cut at that moment would leave them: their data is lost unless it was synced.
func PowerCutDisk(t testing.TB) (dir string, cut func() string) {
	t.Helper()
	NeedRoot(t)
	_, noMkfs := exec.LookPath("mkfs.ext4")
	_, noLoop := os.Stat("/dev/loop-control")
	SkipUnless(t, noMkfs == nil && noLoop == nil, "mkfs.ext4 and loop devices")
	run := func(name string, args ...string) {
		t.Helper()
		if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", name, err, out)
		}
	}
	mount := func(image string) string {
		dir := t.TempDir()
		run("mount", "-o", "loop", image, dir)
		t.Cleanup(func() { run("umount", "-l", dir) })
		return dir
	}
	image := filepath.Join(t.TempDir(), "disk")
	run("mkfs.ext4", "-q", image, "16M")
	dir = mount(image)
	return dir, func() string {
		// Commit the journal, as ext4 does every five seconds. A copy of the device then lacks only the unsynced data.
		_, err := os.MkdirTemp(dir, "commit")
		if err := errors.Join(err, durable.SyncDir(dir)); err != nil {
			t.Fatal(err)
		}
		copied := filepath.Join(t.TempDir(), "disk")
		run("cp", image, copied)
		return mount(copied)
	}
}
