package mirror

import (
	"os"
	"time"

	"golang.org/x/sys/unix"

	"muster/node/volumes/tree"
)

// stableAge is how long a file must have been unchanged before later passes rely on its timestamps. A write sets the
// timestamps before it copies the data, so a recent write may still be in progress.
const stableAge = time.Minute

// isStable reports whether every future change of a file will change its ctime. Call it before reading the file.
//
// A write through a shared mapping updates the timestamps only if the page is clean. isStable therefore writes the
// dirty pages back, which makes the next write to each page fault. That works only on some file systems.
// content is nil if the entry has none.
func isStable(found *tree.WalkEntry, content *os.File, age time.Duration) bool {
	if time.Since(time.Unix(found.Changed.Sec, found.Changed.Nsec)) < age {
		return false
	}
	switch found.FileSystem() {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC:
		return content == nil || unix.SyncFileRange(int(content.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT) == nil
	}
	return false
}
