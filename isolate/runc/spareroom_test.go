package runc_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
)

// Debug containers start on a full disk, more than once, because an operator needs a shell to free up space.
func TestDebugContainersStartOnAFullDisk(t *testing.T) {
	disk := t.TempDir()
	isolatetest.SmallDisk(t, disk, "size=2m,mode=755")
	b := newBench(t)
	b.cfg.Dir = filepath.Join(disk, "containers")
	b.Driver = b.open()
	parent := b.shell("sleep 1000; true")
	b.start(parent)
	fill, err := os.Create(filepath.Join(disk, "fill"))
	for err == nil {
		_, err = fill.Write(make([]byte, 4096))
	}
	fill.Close()
	if !errors.Is(err, unix.ENOSPC) {
		t.Fatal(err)
	}
	for range 3 {
		debug := b.debug(parent, "echo here")
		if _, out := b.run(debug); out != "here\n" {
			t.Errorf("output %q", out)
		}
		if err := b.Destroy(t.Context(), debug.ID); err != nil {
			t.Error(err)
		}
	}
}
