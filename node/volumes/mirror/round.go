package mirror

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"os"
	"path"
	"time"

	"github.com/zeebo/xxh3"
	"golang.org/x/sys/unix"

	"muster/node/volumes/tree"
)

// round compares a tree with the index of its copy, in one walk. It changes each path at most once, and replaces a file
// instead of writing through a hard link. Its changes can therefore be applied again after an interruption.
type round struct {
	number    int // of the tree
	old       *cursor
	layer     *frameWriter // gets the changes to the index
	out       frameSink    // gets the changes to the copy
	stableAge time.Duration
	cloner    *cloner // nil unless the tree is frozen

	digest   metadataDigest
	content  uint64 // the sum of record.digest, without cloned files
	work     FrozenWork
	growth   int64 // estimated bytes by which the copy grows
	changed  bool  // something was written to out
	unstable bool  // the stamps do not prove that the tree is unchanged

	open      []openEntry     // the current entry and its ancestors
	recreated map[string]bool // entries with several names that get a new inode in the copy
	buffer    []byte
	err       error // the first failure to write
}

type frameSink interface {
	write(kind byte, payload []byte) error
}

type openEntry struct {
	tree.Entry
	sent bool
}

// metadataDigest leaves out times, because file systems store them with different precision.
type metadataDigest struct {
	sum    uint64
	buffer []byte
}

func (d *metadataDigest) add(e tree.Entry) {
	e.Modified, e.Accessed = tree.Time{}, tree.Time{}
	d.buffer = appendEntry(appendNumbers(d.buffer[:0], int64(d.sum)), e)
	d.sum = xxh3.Hash(d.buffer)
}

func (r *round) run(ctx context.Context, root *os.File) error {
	visit := func(found *tree.WalkEntry) error {
		err := r.visit(ctx, found)
		return cmp.Or(err, r.err, r.old.err)
	}
	visitIfUnchanged := func(found *tree.WalkEntry) (bool, error) {
		if !r.completeFromIndex(found) {
			return false, nil
		}
		return true, visit(found)
	}
	if err := tree.WalkWithShortcut(ctx, root, visitIfUnchanged, visit); err != nil {
		return err
	}
	for r.old.valid {
		r.dropRecord()
	}
	if r.changed {
		r.send(endFrame, nil)
	}
	return cmp.Or(r.err, r.old.err)
}

func (r *round) send(kind byte, payload []byte) {
	if !r.changed {
		r.changed = true
		r.send(roundFrame, appendNumbers(nil, int64(r.number)))
	}
	if r.err == nil { // a round that has lost a frame must not send its end
		r.err = r.out.write(kind, payload)
	}
}

func (r *round) store(changed record) {
	if r.err == nil {
		r.err = changed.writeTo(r.layer)
	}
}

// announce sends the open entries. The ancestors are needed because a change to a directory resets its times.
func (r *round) announce() {
	for n := range r.open {
		if e := &r.open[n]; !e.sent {
			e.sent = true
			r.send(makeFrame, appendEntry(nil, e.Entry))
		}
	}
}

// moveTo closes the entries that do not contain a path.
func (r *round) moveTo(at string) {
	for n := len(r.open) - 1; n >= 0 && (r.open[n].Type() != unix.S_IFDIR || !tree.Contains(r.open[n].Path, at)); n-- {
		r.open = r.open[:n]
	}
}

// dropRecord removes the index's current record, and its entry unless that is removed along with a parent.
func (r *round) dropRecord() {
	if r.old.chunk == entryChunk {
		r.remove(r.old.path)
	} else {
		r.growth -= int64(len(r.old.value)/hashSize)*blockSize - pageSize // the last block can be short
	}
	r.store(record{key: r.old.key})
	r.old.next()
}

func (r *round) remove(at string) {
	if r.moveTo(at); len(r.open) > 0 && r.open[len(r.open)-1].Path == path.Dir(at) {
		r.announce()
		r.send(removeFrame, []byte(at))
	}
}

// seek advances the index to an entry, and reports whether the copy has one at that path.
func (r *round) seek(entryPath string) bool {
	at := key{entryPath, entryChunk}
	for r.old.valid && r.old.compare(at) < 0 {
		r.dropRecord()
	}
	return r.old.valid && r.old.key == at
}

// completeFromIndex gives a file its indexed extended attributes, and reports whether its stamp proves it unchanged.
// Setting an attribute changes the stamp too. visit then has no need to open the file.
func (r *round) completeFromIndex(found *tree.WalkEntry) (unchanged bool) {
	if !r.seek(found.Path) {
		return false
	}
	old, oldStamp, err := decodeEntryRecord(r.old.value)
	if err != nil || oldStamp != stampOf(found) { // takeEntry reports the error
		return false
	}
	found.Xattrs = old.Xattrs
	return old.Equal(&found.Entry)
}

// stampOf returns the zero value for a hard link, which its directory's stamp covers.
func stampOf(found *tree.WalkEntry) stamp { return stamp{int64(found.Inode), found.Changed} }

// takeEntry advances the index past an entry. It returns nil if the copy has no such entry of the same type.
func (r *round) takeEntry(e *tree.Entry) (old *tree.Entry, _ stamp, _ error) {
	if !r.seek(e.Path) {
		return nil, stamp{}, nil
	}
	old, s, err := decodeEntryRecord(r.old.value)
	if r.old.next(); err != nil || old.Type() == e.Type() {
		return old, s, err
	}
	r.remove(e.Path)
	return nil, stamp{}, nil
}

func (r *round) visit(ctx context.Context, found *tree.WalkEntry) error {
	old, oldStamp, err := r.takeEntry(&found.Entry)
	if err != nil {
		return err
	}
	r.digest.add(found.Entry)
	r.work.Total += pageSize
	r.moveTo(found.Path)
	r.open = append(r.open, openEntry{Entry: found.Entry})
	same := old != nil && old.Equal(&found.Entry) && !r.recreated[found.Link]
	now := stampOf(found)
	if same && now == oldStamp {
		r.content += r.keepChunks(found.Path)
		return nil
	}
	if r.unstable = true; !same {
		if r.announce(); found.Linked && (old == nil || found.Type() != unix.S_IFREG) {
			r.recreated[found.Path] = true
		}
		if old == nil && found.Type() == unix.S_IFDIR {
			r.growth += pageSize
		}
	}
	var content *os.File
	if found.Size > 0 {
		if content, err = found.Open(); err != nil {
			return err
		}
		defer content.Close()
	}
	if !isStable(found, content, r.stableAge) {
		now = stamp{}
	}
	if !same || now != oldStamp {
		r.store(entryRecord(found.Entry, now))
	}
	if found.Type() != unix.S_IFREG {
		return nil
	}
	return r.visitContent(ctx, found, content)
}

// keepChunks advances the index past the chunks of a file, and returns their digest.
func (r *round) keepChunks(at string) (digest uint64) {
	for ; r.old.valid && r.old.path == at; r.old.next() {
		digest += r.old.digest()
	}
	return digest
}

func (r *round) visitContent(ctx context.Context, found *tree.WalkEntry, content *os.File) error {
	size := min(found.Allocated, found.Size)
	if r.work.Total += size; r.cloner != nil && r.cloner.add(found, content) {
		r.keepChunks(found.Path)
		return nil
	}
	if size >= minCloneSize {
		r.work.NotCloned += size
	}
	err := r.compareContent(ctx, &found.Entry, content)
	if r.cloner == nil && isCloneable(found) { // cloning writes the dirty pages back, so do most of that before the freeze
		_ = unix.SyncFileRange(int(content.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT) // only an optimization
	}
	return err
}

func (r *round) compareContent(ctx context.Context, e *tree.Entry, content *os.File) error {
	clearBefore := func(number int64) {
		for r.old.valid && r.old.path == e.Path && r.old.chunk < number {
			r.compareChunk(e, record{key: r.old.key}, nil)
		}
	}
	err := readChunks(ctx, content, e.Size, func(c *chunk) error {
		clearBefore(c.offset / chunkSize)
		r.compareChunk(e, chunkRecord(e.Path, c), c.data)
		return cmp.Or(r.err, r.old.err)
	})
	if err == nil {
		clearBefore(math.MaxInt64 / chunkSize)
	}
	return err
}

const (
	pageSize     = 4 << 10 // the unit in which file systems are assumed to allocate space
	maxRunBlocks = 16      // keeps the buffers of a node with many copies small
)

// compareChunk sends each run of changed blocks as one frame.
func (r *round) compareChunk(e *tree.Entry, now record, data []byte) {
	r.content += now.digest()
	var old []byte
	if r.old.valid && r.old.key == now.key {
		old = r.old.value
		defer r.old.next()
	}
	if bytes.Equal(old, now.value) {
		return
	}
	r.store(now)
	var zero xxh3.Uint128
	before, after := decodeHashes(old), decodeHashes(now.value)
	offset := now.chunk * chunkSize
	size := min(chunkSize, e.Size-offset)
	for n := int64(0); n*blockSize < size; {
		first, isZero := n, after[n] == zero
		for ; n < min(chunkBlocks, first+maxRunBlocks) && before[n] != after[n] && isZero == (after[n] == zero); n++ {
			if before[n] == zero {
				r.growth += blockSize
			}
		}
		if n == first {
			n++
			continue
		}
		from, to := first*blockSize, min(n*blockSize, size)
		if r.announce(); isZero {
			r.send(zeroFrame, appendNumbers(nil, offset+from, to-from))
		} else {
			r.buffer = append(appendNumbers(r.buffer[:0], offset+from), data[from:to]...)
			r.send(writeFrame, r.buffer)
		}
	}
}
