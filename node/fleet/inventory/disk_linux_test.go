package inventory

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestReservedBlocksAreNotUsed(t *testing.T) {
	if got := diskUsage(unix.Statfs_t{Bsize: 4096, Blocks: 100, Bfree: 70, Bavail: 30}); got.Percent() != 50 {
		t.Errorf("got %+v, want half of it used", got)
	}
}
