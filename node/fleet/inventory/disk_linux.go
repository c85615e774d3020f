package inventory

import (
	"golang.org/x/sys/unix"

	"muster/node/api/nodetable"
)

// DiskOf returns the usage of the file system that contains dir.
func DiskOf(dir string) (nodetable.Disk, error) {
	var st unix.Statfs_t
	err := unix.Statfs(dir, &st)
	return diskUsage(st), err
}

// diskUsage omits the reserved blocks, so that the percentage is that of df.
func diskUsage(st unix.Statfs_t) nodetable.Disk {
	used := int64(st.Blocks-st.Bfree) * st.Bsize
	return nodetable.Disk{Used: used, Size: used + int64(st.Bavail)*st.Bsize}
}
