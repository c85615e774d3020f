package limitation

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// DiskSpace holds the free space and the size of a disk, in bytes.
type DiskSpace struct{ Free, Size int64 }

// minFreeBytes is the free space that a task needs to start. On a small disk, 1 % of its size is enough.
const minFreeBytes = 16 << 20

// Full reports whether the disk has too little free space to start a task.
func (r DiskSpace) Full() bool { return r.Missing(0) > 0 }

// Missing returns how many bytes must be freed so that the given fraction of the disk is free and it is not Full.
func (r DiskSpace) Missing(fraction float64) int64 {
	return max(min(minFreeBytes, r.Size/100), int64(fraction*float64(r.Size))) - r.Free
}

// DiskSpaceOf returns the free space and the size of the file system that contains dir. A shortage of inodes also
// reduces the reported free space. For example, if only a tenth of the inodes is free, at most a tenth of the disk
// counts as free.
func DiskSpaceOf(dir string) (DiskSpace, error) {
	var st unix.Statfs_t
	err := unix.Statfs(dir, &st)
	r := DiskSpace{int64(st.Bavail) * st.Bsize, int64(st.Blocks) * st.Bsize}
	if st.Files > 0 && st.Ffree <= st.Files { // CephFS reports -1 free inodes
		r.Free = min(r.Free, int64(float64(st.Ffree)/float64(st.Files)*float64(r.Size)))
	}
	return r, err
}

// BytesPerInode returns how many bytes each file should count as when inodes are scarce. If at most a tenth of the
// inodes is free, that is the disk size divided by the number of inodes. Otherwise it is 0.
func BytesPerInode(dir string) int64 {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil || st.Files == 0 || st.Ffree > st.Files/10 {
		return 0
	}
	return int64(st.Blocks) * st.Bsize / int64(st.Files)
}

// After the disk falls below its reserve, a container that evicts its own tasks gets time to do so.
const (
	evictionHeadStart = time.Minute     // before a container with a smaller excess is killed instead
	evictionTimeout   = 5 * time.Minute // before the container itself is killed
)

// exemptSmallLayers stops counting the persistent writable layers that exceed their allocation by less than a tenth of
// the disk. They hold users' data, which must not be deleted because something else has filled the disk.
func exemptSmallLayers(measured []*DiskAllocation, disk DiskSpace) {
	for _, m := range measured {
		if m.inLayer-m.Limit < disk.Size/10 {
			m.used, m.inLayer = m.used-m.inLayer, 0
		}
	}
}

func compareExcess(a, b *DiskAllocation) int { return cmp.Compare(a.used-a.Limit, b.used-b.Limit) }

// describeCulprit describes the largest excess, even if no kill would free it, as in a volume. It returns "" if that
// excess is under 1 % of the disk.
func describeCulprit(measured []*DiskAllocation, disk DiskSpace) string {
	if len(measured) == 0 {
		return ""
	}
	worst := slices.MaxFunc(measured, compareExcess)
	if worst.used-worst.Limit < disk.Size/100 {
		return ""
	}
	owner := worst.Owner
	if worst.Volume != "" {
		owner = fmt.Sprintf("the volume %q of %s", worst.Volume, owner)
	}
	return fmt.Sprintf("%s has grown to %d MB, but was allocated %d MB", owner, worst.used>>20, worst.Limit>>20)
}

// killCandidates returns the allocations from which SelectVictim may choose after a shortage of the given duration.
func killCandidates(measured []*DiskAllocation, shortage time.Duration) []*DiskAllocation {
	if len(measured) == 0 {
		return nil
	}
	worst := slices.MaxFunc(measured, compareExcess)
	if worst.EvictsTasks && shortage < evictionHeadStart {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(measured), func(m *DiskAllocation) bool {
		return m.EvictsTasks && (m != worst || shortage < evictionTimeout)
	})
}

// SelectVictim selects the container to kill on a nearly full disk: the container whose sandbox exceeds its disk
// allocation by the most. It returns nil if that excess is under 1 % of the disk, because tasks are then not the cause.
//
// Disk limits are not enforced by default, because that would kill the tasks of Mesos frameworks that do not declare
// their disk use. Such tasks do no harm while there is free space.
func SelectVictim(measured []*DiskAllocation, disk DiskSpace, fileShare int64) *Violation {
	var worst *DiskAllocation
	for _, m := range measured {
		if m.Volume == "" && (worst == nil || m.used-m.Limit > worst.used-worst.Limit) {
			worst = m
		}
	}
	if worst == nil || worst.used-worst.Limit < disk.Size/100 {
		return nil
	}
	why := fmt.Sprintf("The node's disk is nearly full (%d MB are free), and this container uses %d MB but was allocated %d MB",
		disk.Free>>20, worst.used>>20, worst.Limit>>20)
	if fileShare > 0 {
		why += fmt.Sprintf("; the disk is low on inodes, so each file counts as %d KB", fileShare>>10)
	}
	x := worst.excess(why)
	x.sandbox = worst.Dirs[0]
	return &x
}
