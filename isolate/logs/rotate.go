package logs

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"
)

// Rotator rotates output files. It must not be called concurrently for the same file.
type Rotator struct {
	log  *slog.Logger
	once map[string]*sync.Once // ensures that each warning is logged only once

	fallocate func(fd int, mode uint32, off, size int64) error
	setMark   func(m mark, f *os.File) error
	at        func(moment string) error // test hook: an error aborts the rotation like a crash
}

// These are the points between the steps of a rotation at which the test hook Rotator.at is called.
const (
	copied  = "copied"  // the copy is complete and has its pending name
	cleared = "cleared" // the copied data has been removed from the output file
	shifted = "shifted" // the older rotated files have been renumbered
	named   = "named"   // the copy has been renamed to NAME.1
)

// Warnings that are logged only once.
const (
	sparse = "the file system cannot remove the start of a file; rotated output files will begin with a hole"
	lossy  = "the file system does not support hole punching or extended attributes; output written during log rotation may be lost"
)

// New returns a Rotator that logs a warning when a file system lacks a feature that rotation needs.
func New(log *slog.Logger) *Rotator {
	return &Rotator{
		log: log, once: map[string]*sync.Once{sparse: {}, lossy: {}},
		fallocate: unix.Fallocate,
		setMark:   func(m mark, f *os.File) error { return m.set(f) },
		at:        func(string) error { return nil },
	}
}

func (r *Rotator) warnOnce(what string) {
	r.once[what].Do(func() { r.log.Warn("failed to rotate output files", "why", what) })
}

// rotation holds the state for rotating one file.
type rotation struct {
	*Rotator
	dir   *os.File
	name  string
	limit Limit
	live  *os.File // the task's output file, opened again so that the file offset is not shared
	block int64    // block size in bytes, the granularity of holes
}

func (r *rotation) pendingName() string { return "." + r.name + ".cut" }  // a complete copy that is not yet NAME.1
func (r *rotation) partialName() string { return "." + r.name + ".copy" } // a copy in progress

// HasPendingCopy reports whether an interrupted rotation may have left a copy of the output file name in dir. If it has
// not, and the file is empty, Rotate has nothing to do.
func HasPendingCopy(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, (&rotation{name: name}).pendingName()))
	return !errors.Is(err, os.ErrNotExist)
}

// newestPart returns the name of the newest rotated file. If Keep is 0, that file is empty and exists only to record
// the position in the output.
func (r *rotation) newestPart() string { return partName(r.name, 1, r.limit.Keep) }

func partName(name string, n, keep int) string {
	if keep == 0 {
		return "." + name + ".0"
	}
	return fmt.Sprintf("%s.%d", name, n)
}

// Rotate rotates the output file name in dir if it has reached the limit. It first completes any rotation that a crash
// interrupted. Output that the task writes concurrently stays in the file, in order.
func (r *Rotator) Rotate(dir *os.File, name string, limit Limit) error {
	live, err := open(dir, name, unix.O_RDWR)
	if live == nil || err != nil {
		return err
	}
	defer live.Close()
	var st unix.Stat_t
	if err := unix.Fstat(int(live.Fd()), &st); err != nil {
		return err
	}
	if st.Nlink != 1 {
		return fmt.Errorf("%s has multiple hard links", name)
	}
	var fs unix.Statfs_t
	if err := unix.Fstatfs(int(live.Fd()), &fs); err != nil {
		return err
	}
	one := &rotation{Rotator: r, dir: dir, name: name, limit: limit, live: live, block: max(fs.Bsize, 1)}
	if err := one.resume(); err != nil {
		return fmt.Errorf("rotate %s: %w", name, err)
	}
	if err := unix.Fstat(int(live.Fd()), &st); err != nil {
		return err
	}
	if limit.Size == 0 || storedBytes(&st) < limit.Size {
		return nil
	}
	if err := one.rotate(&st); err != nil {
		return fmt.Errorf("rotate %s: %w", name, err)
	}
	return nil
}

// resume completes a rotation that a crash interrupted. If a pending copy exists, it is complete. The offsets recorded
// in the copy are also still valid, because the start of the output file is collapsed only after the copy has been
// renamed.
func (r *rotation) resume() error {
	waiting, err := openPart(r.dir, r.pendingName())
	if err != nil {
		return err
	}
	if waiting == nil {
		if _, marked := position(r.dir, r.name); marked {
			return r.collapse()
		}
		return nil
	}
	defer waiting.Close()
	if !waiting.marked {
		if left, err := startsWith(waiting.File, r.live); err != nil || left {
			return errors.Join(err, r.remove(r.pendingName())) // the output file was not truncated yet
		}
		return r.shift()
	}
	return r.finish(waiting.cut)
}

// finish removes the copied data, up to offset cut, from the output file, and renames the copy to NAME.1. Each step is
// idempotent.
func (r *rotation) finish(cut int64) error {
	if err := r.punch(0, cut); err != nil {
		return fmt.Errorf("punch a hole at the start of the file: %w", err)
	}
	if err := r.at(cleared); err != nil {
		return err
	}
	if err := r.shift(); err != nil {
		return err
	}
	return r.collapse()
}

// rotate moves the content of the output file to a new rotated file.
func (r *rotation) rotate(st *unix.Stat_t) error {
	if err := r.makeRoom(); err != nil {
		return err
	}
	if r.punch(1<<40, r.block) != nil { // test for hole support; punching a hole past the end of the file has no effect
		return r.truncate(st)
	}
	// Leave at least one byte, because neither a collapsed range nor a hole may reach the end of the file.
	cut := (st.Size - 1) / r.block * r.block
	spans, err := dataSpans(r.live, cut)
	if err != nil {
		return err
	}
	all := length(spans)
	if all == 0 {
		return nil
	}
	before, _ := position(r.dir, r.name)
	err = r.copy(spans, st, mark{cut: cut, end: before + all})
	if errors.Is(err, unix.ENOTSUP) {
		return r.truncate(st)
	}
	if err != nil {
		return err
	}
	return r.finish(cut)
}

func length(spans []span) (n int64) {
	for _, s := range spans {
		n += s.to - s.from
	}
	return n
}

// copy copies byte ranges of the output file to the pending rotated file. If the ranges exceed the retention limit, it
// copies only the most recent data.
func (r *rotation) copy(spans []span, st *unix.Stat_t, m mark) error {
	f, err := r.create(st)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := r.setMark(m, f); err != nil {
		return err
	}
	if _, err := copySpans(f, r.live, lastBytes(spans, r.limit.Size*int64(r.limit.Keep))); err != nil {
		return fmt.Errorf("copy: %w", errors.Join(err, r.remove(r.partialName())))
	}
	return r.commit()
}

// create creates the temporary file for a copy, with the same owner and mode as the output file.
func (r *rotation) create(st *unix.Stat_t) (*os.File, error) {
	if err := r.remove(r.partialName()); err != nil {
		return nil, err
	}
	f, err := open(r.dir, r.partialName(), unix.O_RDWR|unix.O_CREAT|unix.O_EXCL)
	if err != nil {
		return nil, err
	}
	err = f.Chown(int(st.Uid), int(st.Gid))
	if errors.Is(err, unix.EPERM) && st.Uid != uint32(os.Geteuid()) {
		err = nil // only root may change the owner; otherwise the file stays ours
	}
	if err == nil {
		err = unix.Fchmod(int(f.Fd()), st.Mode&0o777)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func (r *rotation) commit() error {
	if err := r.rename(r.partialName(), r.pendingName()); err != nil {
		return err
	}
	return r.at(copied)
}

// truncate rotates a file on a file system that has no holes or no extended attributes. It copies the whole file,
// copies any data that was written in the meantime, and then truncates the file.
func (r *rotation) truncate(st *unix.Stat_t) error {
	r.warnOnce(lossy)
	if r.limit.Keep > 0 {
		f, err := r.create(st)
		if err != nil {
			return err
		}
		defer f.Close()
		if n, err := copySpans(f, r.live, []span{{0, st.Size}}); err != nil || n < st.Size {
			return fmt.Errorf("copy: %w", errors.Join(err, r.remove(r.partialName())))
		}
		if err := r.commit(); err != nil {
			return err
		}
		if _, err := copySpans(f, r.live, []span{{st.Size, math.MaxInt64}}); err != nil {
			return fmt.Errorf("copy: %w", err)
		}
	}
	if err := unix.Ftruncate(int(r.live.Fd()), 0); err != nil {
		return err
	}
	if err := r.at(cleared); err != nil || r.limit.Keep == 0 {
		return err
	}
	return r.shift()
}

func (r *rotation) punch(from, size int64) error {
	return r.fallocate(int(r.live.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, from, size)
}

// collapse removes the hole from the start of the output file.
func (r *rotation) collapse() error {
	n, err := leadingHole(r.live)
	n = n / r.block * r.block
	if err != nil || n == 0 {
		return err
	}
	err = r.fallocate(int(r.live.Fd()), unix.FALLOC_FL_COLLAPSE_RANGE, 0, n)
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOSYS) {
		r.warnOnce(sparse)
		return nil
	}
	if err != nil {
		return fmt.Errorf("truncate the file: %w", err)
	}
	return nil
}
