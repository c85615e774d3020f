package runc

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// spareSize is enough disk space for the state files of a few debug containers.
const spareSize = 64 << 10

// spare returns the path of a file that reserves disk space for debug containers. Debug containers must be able to
// start on a full disk, because an operator needs a shell to clean up, and a check command should be able to detect the
// problem.
func (d *Driver) spare() string { return filepath.Join(d.cfg.Dir, ".spare") }

// reserveSpare creates the file that reserves disk space for debug containers. It does nothing if the file exists or
// the disk is too full.
func (d *Driver) reserveSpare() {
	if f, err := os.Stat(d.spare()); err == nil && f.Size() == spareSize {
		return
	}
	if os.WriteFile(d.spare(), make([]byte, spareSize), 0o600) != nil {
		_ = os.Remove(d.spare())
	}
}

// useSpare frees the disk space that is reserved for debug containers, if the disk is full.
func (d *Driver) useSpare() {
	var s unix.Statfs_t
	if unix.Statfs(d.cfg.Dir, &s) == nil && s.Bavail*uint64(s.Bsize) < spareSize {
		_ = os.Remove(d.spare())
	}
}
