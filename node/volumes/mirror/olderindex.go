package mirror

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/zeebo/xxh3"

	"muster/node/volumes/tree"
)

// file is an entry with the hashes of its content.
type file struct {
	tree.Entry
	Blocks []block // in ascending order

	// If stable is set, the content cannot have changed as long as inode and changed are the same. See isStable.
	stable  bool
	inode   uint64
	changed tree.Time
}

// index describes a tree, by path.
type index map[string]*file

// digest summarizes the paths, metadata and content of a tree. It leaves out times, because file systems store them
// with different precision.
func (x index) digest() xxh3.Uint128 {
	h := xxh3.New()
	var b []byte
	number := func(values ...uint64) {
		for _, v := range values {
			b = binary.LittleEndian.AppendUint64(b, v)
		}
	}
	text := func(values ...string) {
		for _, v := range values {
			number(uint64(len(v)))
			b = append(b, v...)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(x)) {
		f := x[path]
		b = b[:0]
		text(f.Path, f.Link, f.Target)
		number(uint64(f.Mode), uint64(f.UID), uint64(f.GID), uint64(f.Size), f.Device)
		number(uint64(len(f.Xattrs)), uint64(len(f.Blocks)))
		for _, name := range slices.Sorted(maps.Keys(f.Xattrs)) {
			text(name, f.Xattrs[name])
		}
		for _, k := range f.Blocks {
			number(uint64(k.Number), k.Hash.Hi, k.Hash.Lo)
		}
		_, _ = h.Write(b) // never fails
	}
	return h.Sum128()
}

// Large volumes use larger blocks, so that the hashes need about 50 MB at most, up to a volume of 2 TB.
const (
	maxBlockSize = chunkSize
	maxBlocks    = 2 << 20
)

func blockSizeFor(bytes int64) int64 {
	size := int64(minBlockSize)
	for size < maxBlockSize && bytes/size > maxBlocks {
		size *= 2
	}
	return size
}
