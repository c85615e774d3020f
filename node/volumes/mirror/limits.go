package mirror

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"muster/node/volumes/tree"
)

// Either side may be a compromised node, so the memory that it can make the other side use is limited. Sizes are in
// bytes.
const (
	maxMessage = 16 << 20
	indexSlack = 256 << 20 // for entries that the tree no longer has
	entryCost  = 256
	blockCost  = 32
)

var errMessageSize = errors.New("a message from the other node is too large")

// costOf estimates the memory for an entry in an index.
func costOf(e *tree.Entry) int64 {
	cost := entryCost + len(e.Path) + len(e.Link) + len(e.Target)
	for name, value := range e.Xattrs {
		cost += entryCost + len(name) + len(value)
	}
	return int64(cost)
}

// hashAllowance returns the memory for the hashes of a tree with the given disk usage, which may be compressed.
func hashAllowance(bytes int64) int64 { return 4 * blockCost * (bytes / blockSize) }

// ErrTreeSize means that the index of a copy would exceed the memory limit of its node.
var ErrTreeSize = errors.New("the volume has too many files for the node's memory: choose a node with more memory")

func indexLimit() (int64, error) {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return 0, os.NewSyscallError("sysinfo", err)
	}
	return int64(info.Totalram) * int64(info.Unit) / 4, nil
}
