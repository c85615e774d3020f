package fetch

import (
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// errNoSpace means that a fetch would use too much disk space.
var errNoSpace = errors.New("no room")

const (
	checkEveryBytes   = 4 << 20 // bytes written between two checks of the free space
	checkEveryEntries = 256     // files and directories created between two checks
	maxEntries        = 1 << 20 // maximum number of entries in an archive
)

// diskGuard stops a fetch before it fills the disk, for example by unpacking a decompression bomb. It keeps 5% of the
// space (at most 1 GB) and 2% of the inodes free.
type diskGuard struct {
	fd          int
	limit       int64 // maximum number of bytes to write; 0 means no limit
	initialFree int64 // free bytes at the start; also limits the total bytes written
	free        int64 // free bytes at the last check
	written     int64
	bytes       int64 // bytes written since the last check
	entries     int   // files and directories created so far
}

// newDiskGuard returns a diskGuard for the file system that contains the given file or directory.
func newDiskGuard(on *os.File, limit int64) (*diskGuard, error) {
	r := &diskGuard{fd: int(on.Fd()), limit: limit}
	err := r.checkFreeSpace()
	r.initialFree = r.free
	return r, err
}

func (r *diskGuard) checkFreeSpace() error {
	r.bytes = 0
	var s unix.Statfs_t
	if err := unix.Fstatfs(r.fd, &s); err != nil {
		return fmt.Errorf("free space: %w", err)
	}
	size := int64(s.Frsize)
	r.free = int64(s.Bavail) * size
	if left := min(int64(s.Blocks)*size/20, 1<<30); r.free < left+checkEveryBytes {
		return fmt.Errorf("%w: less than %d MB of disk space would remain free: %w", errNoSpace, left>>20, unix.ENOSPC)
	}
	if s.Files > 0 && s.Ffree < s.Files/50 {
		return fmt.Errorf("%w: less than 2%% of the disk's inodes would remain free: %w", errNoSpace, unix.ENOSPC)
	}
	return nil
}

// addBytes accounts for n bytes that are about to be written.
func (r *diskGuard) addBytes(n int) error {
	r.written += int64(n)
	r.bytes += int64(n)
	if r.limit > 0 && r.written > r.limit {
		return fmt.Errorf("%w: the data exceeds the %d MB of disk allocated to the task", errNoSpace, r.limit>>20)
	}
	if r.written > r.initialFree {
		return fmt.Errorf("%w: the data exceeds the %d MB of free disk space", errNoSpace, r.initialFree>>20)
	}
	if r.bytes < checkEveryBytes {
		return nil
	}
	return r.checkFreeSpace()
}

// addEntry accounts for a file or directory that is about to be created.
func (r *diskGuard) addEntry() error {
	r.entries++
	if r.entries > maxEntries {
		return fmt.Errorf("%w: the archive has more than %d files", errNoSpace, maxEntries)
	}
	if r.entries%checkEveryEntries != 0 {
		return nil
	}
	return r.checkFreeSpace()
}

// limitWriter returns a writer that checks every write to w against the limits.
func (r *diskGuard) limitWriter(w io.Writer) io.Writer { return guardedWriter{w, r} }

type guardedWriter struct {
	io.Writer
	guard *diskGuard
}

func (c guardedWriter) Write(b []byte) (int, error) {
	if err := c.guard.addBytes(len(b)); err != nil {
		return 0, err
	}
	return c.Writer.Write(b)
}

// headerLimitReader stops archives that consist mostly of headers. It fails when the bytes read exceed the bytes
// extracted by more than a fixed allowance. The disk limits would not stop such an archive, because a header that
// creates no file uses no disk space.
type headerLimitReader struct {
	io.Reader
	guard *diskGuard
	left  int64
}

func (h *headerLimitReader) Read(b []byte) (int, error) {
	if h.left+h.guard.written < 0 {
		return 0, fmt.Errorf("%w: the archive consists almost entirely of headers", errNoSpace)
	}
	n, err := h.Reader.Read(b)
	h.left -= int64(n)
	return n, err
}

// contextReader is a reader that fails once ctx is canceled.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (r contextReader) Read(b []byte) (int, error) {
	if r.ctx.Err() != nil {
		return 0, context.Cause(r.ctx)
	}
	return r.r.Read(b)
}

// hash returns a new hash for verifying the checksum, or nil if there is no checksum.
func (s checksum) hash() hash.Hash {
	switch s.kind {
	case "sha256":
		return sha256.New()
	case "sha512":
		return sha512.New()
	}
	return nil
}
