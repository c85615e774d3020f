package logs

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// open opens a regular file in dir. It rejects symlinks and special files, which a task may have planted. It returns
// nil, nil if the file does not exist.
func open(dir *os.File, name string, flags int) (*os.File, error) {
	fd, err := unix.Openat(int(dir.Fd()), name, flags|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_NOCTTY|unix.O_CLOEXEC, 0)
	if errors.Is(err, unix.ENOENT) && flags&unix.O_CREAT == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: name, Err: err}
	}
	var st unix.Stat_t
	if err = unix.Fstat(fd, &st); err == nil && st.Mode&unix.S_IFMT != unix.S_IFREG {
		err = errors.New("is not a regular file")
	}
	if err != nil {
		unix.Close(fd)
		return nil, &os.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(fd), name), nil
}

// StoredBytes returns the number of bytes in the output file, or 0 if it does not exist. Holes, which rotation or a
// write at a large offset can leave, are not counted.
func StoredBytes(dir *os.File, name string) int64 {
	var st unix.Stat_t
	if unix.Fstatat(int(dir.Fd()), name, &st, unix.AT_SYMLINK_NOFOLLOW) != nil || st.Mode&unix.S_IFMT != unix.S_IFREG {
		return 0
	}
	return storedBytes(&st)
}

func storedBytes(st *unix.Stat_t) int64 { return min(st.Size, st.Blocks*512) }

// span is a byte range of a file.
type span struct{ from, to int64 }

// dataSpans returns the ranges of f before limit that are not holes.
func dataSpans(f *os.File, limit int64) ([]span, error) {
	var all []span
	for off := int64(0); off < limit; {
		from, err := unix.Seek(int(f.Fd()), off, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return all, nil // the rest of the file is a hole
		}
		if errors.Is(err, unix.EINVAL) {
			return []span{{0, limit}}, nil // the file system does not support SEEK_DATA
		}
		if err != nil {
			return nil, fmt.Errorf("seek to data: %w", err)
		}
		to, err := unix.Seek(int(f.Fd()), from, unix.SEEK_HOLE)
		if err != nil {
			return nil, fmt.Errorf("seek to a hole: %w", err)
		}
		if from < limit {
			all = append(all, span{from, min(to, limit)})
		}
		off = to
	}
	return all, nil
}

// lastBytes returns the byte ranges that hold the last n bytes of the given ranges.
func lastBytes(spans []span, n int64) []span {
	var kept []span
	for _, s := range slices.Backward(spans) {
		if s.from = max(s.from, s.to-n); s.from < s.to {
			kept = append(kept, s)
		}
		n -= s.to - s.from
	}
	slices.Reverse(kept)
	return kept
}

// leadingHole returns the size of the hole at the start of f, or 0 if f has no data.
func leadingHole(f *os.File) (int64, error) {
	off, err := unix.Seek(int(f.Fd()), 0, unix.SEEK_DATA)
	switch {
	case errors.Is(err, unix.ENXIO), errors.Is(err, unix.EINVAL):
		return 0, nil
	case err != nil:
		return 0, fmt.Errorf("seek to data: %w", err)
	}
	return off, nil
}

// copySpans appends ranges of one file to another, and returns the number of bytes copied.
func copySpans(to, from *os.File, spans []span) (int64, error) {
	var all int64
	for _, s := range spans {
		if _, err := from.Seek(s.from, io.SeekStart); err != nil {
			return all, err
		}
		n, err := io.Copy(to, io.LimitReader(from, s.to-s.from)) // copies inside the kernel
		all += n
		if err != nil {
			return all, err
		}
	}
	return all, nil
}

// maxCompareBytes limits how much of two files is compared. A task can create arbitrarily large sparse files, and
// comparing them would delay the rotation of all other files.
const maxCompareBytes = 64 << 20

// startsWith reports whether f starts with the content of part.
func startsWith(part, f *os.File) (bool, error) {
	a, b := make([]byte, 64<<10), make([]byte, 64<<10)
	for off := int64(0); ; {
		if off >= maxCompareBytes {
			return true, nil
		}
		n, err := part.ReadAt(a, off)
		if n == 0 {
			if err == io.EOF {
				err = nil
			}
			return err == nil, err
		}
		if m, err := f.ReadAt(b[:n], off); m < n {
			if err == io.EOF {
				err = nil
			}
			return false, err
		}
		if string(a[:n]) != string(b[:n]) {
			return false, nil
		}
		off += int64(n)
	}
}
