package limitation

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"muster/isolate/isolatetest"
)

// A disk with few free inodes counts as nearly full. Each file then counts towards the disk usage of the container that
// created it, even if the file is empty.
func TestInodeUsageCountsAsDiskUsage(t *testing.T) {
	dir := t.TempDir()
	isolatetest.SmallDisk(t, dir, "size=100m,nr_inodes=100")
	if share := BytesPerInode(dir); share != 0 {
		t.Errorf("each file counts as %d bytes on an empty file system, want 0", share)
	}
	for i := range 90 {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if room, err := DiskSpaceOf(dir); err != nil || room.Free*10 > room.Size {
		t.Errorf("%d of %d bytes are free (error %v), want at most a tenth", room.Free, room.Size, err)
	}
	if used, err := usageOf(t.Context(), dir, BytesPerInode(dir)); err != nil || used < 90<<20 {
		t.Errorf("usage = %d, %v, want at least 90 MiB", used, err)
	}
}
