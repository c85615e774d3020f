package testbed

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// LoopDisk is an ext4 file system on its own loop device.
type LoopDisk struct{ dir string }

// MountLoopDisk mounts a new file system of 2 GB on dir. Its sparse image is next to dir.
func MountLoopDisk(dir string) (*LoopDisk, error) {
	d := &LoopDisk{dir}
	// Lazy initialization would write in the background.
	if err := runTool("mkfs.ext4", "-q", "-m0", "-Elazy_itable_init=0,lazy_journal_init", dir+".img", "2G"); err != nil {
		return nil, err
	}
	if err := runTool("mount", "-o", "loop,errors=remount-ro", dir+".img", dir); err != nil {
		return nil, errors.Join(err, os.Remove(dir+".img"))
	}
	return d, nil
}

// Close unmounts and deletes the file system, which must not be frozen.
func (d *LoopDisk) Close() error {
	return errors.Join(unix.Unmount(d.dir, unix.MNT_DETACH), os.Remove(d.dir+".img"))
}

// Abort makes the file system permanently read-only, as an I/O error does.
func (d *LoopDisk) Abort() error { return runTool("mount", "-o", "remount,abort", d.dir) }

// Freeze blocks all writes until Thaw.
func (d *LoopDisk) Freeze() error { return runTool("fsfreeze", "--freeze", d.dir) }

// Thaw lets the blocked writes continue.
func (d *LoopDisk) Thaw() error { return runTool("fsfreeze", "--unfreeze", d.dir) }

// BytesWritten syncs the file system, and returns the device's counter. Linux: Documentation/block/stat.rst.
func (d *LoopDisk) BytesWritten() (int64, error) {
	var st unix.Stat_t
	if err := errors.Join(runTool("sync", "--file-system", d.dir), unix.Stat(d.dir, &st)); err != nil {
		return 0, err
	}
	text, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(st.Dev), unix.Minor(st.Dev)))
	if err != nil {
		return 0, err
	}
	sectors, err := strconv.ParseInt(strings.Fields(string(text))[6], 10, 64)
	return 512 * sectors, err
}

func runTool(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, out)
	}
	return nil
}
