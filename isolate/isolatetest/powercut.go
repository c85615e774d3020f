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
	image := formatImage(t, "mkfs.ext4", "16M")
	dir = mountImage(t, image)
	return dir, func() string {
		// Commit the journal, as ext4 does every five seconds. A copy of the device then lacks only the unsynced data.
		_, err := os.MkdirTemp(dir, "commit")
		if err := errors.Join(err, durable.SyncDir(dir)); err != nil {
			t.Fatal(err)
		}
		copied := filepath.Join(t.TempDir(), "disk")
		runTool(t, "cp", image, copied)
		return mountImage(t, copied)
	}
}

// CloningDisk mounts a file system that can clone files, until the test ends. It is XFS, so size must be at least 300M.
func CloningDisk(t testing.TB, size string) string {
	t.Helper()
	return mountImage(t, formatImage(t, "mkfs.xfs", size))
}

func formatImage(t testing.TB, mkfs, size string) string {
	t.Helper()
	NeedRoot(t)
	_, noMkfs := exec.LookPath(mkfs)
	_, noLoop := os.Stat("/dev/loop-control")
	SkipUnless(t, noMkfs == nil && noLoop == nil, mkfs+" and loop devices")
	image := filepath.Join(t.TempDir(), "disk")
	runTool(t, "truncate", "-s", size, image)
	runTool(t, mkfs, "-q", image)
	return image
}

func mountImage(t testing.TB, image string) string {
	t.Helper()
	dir := t.TempDir()
	runTool(t, "mount", "-o", "loop", image, dir)
	t.Cleanup(func() { runTool(t, "umount", "-l", dir) })
	return dir
}

func runTool(t testing.TB, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
}
