package limitation

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// Room is what is free on a disk, and its size, in bytes.
type Room struct{ Free, Size int64 }

// taskNeeds are the bytes that are to be free for a task to start, or a hundredth of a small disk.
const taskNeeds = 16 << 20

// Full tells whether no task can start for want of room.
func (r Room) Full() bool { return r.Free < min(taskNeeds, r.Size/100) }

// Below tells whether there is less room than share of the disk, or none for a task.
func (r Room) Below(share float64) bool { return r.Full() || float64(r.Free) < share*float64(r.Size) }

// RoomOf takes a disk on which a tenth of the files can be made that it can hold for one of
// which no more than a tenth is free.
func RoomOf(dir string) (Room, error) {
	var st unix.Statfs_t
	err := unix.Statfs(dir, &st)
	r := Room{int64(st.Bavail) * st.Bsize, int64(st.Blocks) * st.Bsize}
	if st.Files > 0 && st.Ffree <= st.Files { // CephFS has -1 left
		r.Free = min(r.Free, int64(float64(st.Ffree)/float64(st.Files)*float64(r.Size)))
	}
	return r, err
}

// DiskUsage is the share of a directory's file system that is not free for all.
func DiskUsage(dir string) (float64, error) {
	r, err := RoomOf(dir)
	if err != nil || r.Size == 0 {
		return 0, err
	}
	return 1 - float64(r.Free)/float64(r.Size), nil
}

// FileShare is what a file has of a disk that lacks inodes; 0 if it has enough.
func FileShare(dir string) int64 {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil || st.Files == 0 || st.Ffree > st.Files/10 {
		return 0
	}
	return int64(st.Blocks) * st.Bsize / int64(st.Files)
}

// Largest is the container with the most on a nearly full disk that it was not allocated; nil if that is too little
// to matter: then it is not the tasks. Considered was to enforce disk limits by default, which would end the tasks of
// Mesos's frameworks that never said how much they write: while there is room nobody is harmed by them.
func Largest(measured []*Allotment, disk Room, fileShare int64) *Excess {
	var worst *Allotment
	for _, m := range measured {
		if m.Volume == "" && (worst == nil || m.used-m.Limit > worst.used-worst.Limit) {
			worst = m
		}
	}
	if worst == nil || worst.used-worst.Limit < disk.Size/100 {
		return nil
	}
	why := fmt.Sprintf("The node's disk is nearly full (%d MB are free), and this container has %d MB on it, where it was allocated %d MB",
		disk.Free>>20, worst.used>>20, worst.Limit>>20)
	if fileShare > 0 {
		why += fmt.Sprintf("; the disk lacks inodes, so each file counts as %d KB", fileShare>>10)
	}
	x := worst.excess(why)
	return &x
}
