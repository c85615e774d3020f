package image

import (
	"archive/tar"
	"errors"
	"os"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// The unpacker holds the path of every entry in memory until the layer is complete. Sizes are in bytes.
const (
	pathOverhead      = 64
	directoryOverhead = 256      // for its tar.Header
	smallLayerMemory  = 16 << 20 // always allowed, so that a huge layer does not make ordinary ones fail
)

var errTooManyPaths = errors.New("a layer has too many files for this node's memory: split it into smaller layers")

// totalPathMemory is the sum over all layers that this process is unpacking.
var totalPathMemory atomic.Int64

// pathMemory accounts for the paths of one layer.
type pathMemory struct{ used, totalLimit int64 }

// newPathMemory limits all layers together to an eighth of the machine's memory.
func newPathMemory() (*pathMemory, error) {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return nil, os.NewSyscallError("sysinfo", err)
	}
	return &pathMemory{totalLimit: int64(info.Totalram) * int64(info.Unit) / 8}, nil
}

func (m *pathMemory) addEntry(h *tar.Header, hostPath string) error {
	size := int64(pathOverhead + len(hostPath))
	if h.Typeflag == tar.TypeDir {
		size += int64(directoryOverhead + len(h.Name))
	}
	if m.used += size; totalPathMemory.Add(size) > m.totalLimit && m.used > smallLayerMemory {
		return errTooManyPaths
	}
	return nil
}

func (m *pathMemory) release() { totalPathMemory.Add(-m.used) }
