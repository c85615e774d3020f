package volume

import (
	"os"
	"path/filepath"
	"testing"

	"muster/isolate/isolatetest"
)

func stepWithMountRecords(t *testing.T, records, share string) *Step {
	s := step(t, share, share)
	s.mountRecords = records
	return s
}

func TestHostPathWaitsForTheFileSystemThatItWasOn(t *testing.T) {
	isolatetest.NeedRoot(t)
	records, share := filepath.Join(t.TempDir(), "mounts"), t.TempDir()
	data := filepath.Join(share, "db")
	start := func() error { // with a new Step, as after a reboot
		_, _, err := prepared(t, stepWithMountRecords(t, records, share), host(data, "/data", rw))
		return err
	}
	whileMounted := func(t *testing.T) {
		isolatetest.SmallDisk(t, share, "size=1m")
		if err := start(); err != nil {
			t.Fatal(err)
		}
	}
	t.Run("first start", whileMounted)
	expectRejected(t, start(), share+" is not mounted")
	if _, err := os.Stat(data); err == nil {
		t.Error("the path was created below the mount point")
	}
	t.Run("late mount", whileMounted)
	if err := os.MkdirAll(filepath.Join(data, "moved here"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := start(); err != nil {
		t.Errorf("after the data was moved to the root disk: %v", err)
	}
}

func TestHostPathWaitsForAFileSystemInFstab(t *testing.T) {
	share := t.TempDir()
	s := stepWithMountRecords(t, filepath.Join(t.TempDir(), "mounts"), share)
	s.fstab = filepath.Join(t.TempDir(), "fstab")
	if _, _, err := prepared(t, s, host(share, "/data", rw)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(s.fstab, []byte("nas:/share "+share+" nfs nofail\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	_, _, err := prepared(t, s, host(share, "/data", rw))
	expectRejected(t, err, share+" is not mounted")
}
