package logs

import (
	"errors"

	"golang.org/x/sys/unix"
)

// shift renames the pending copy to NAME.1, after renumbering the older rotated files. It renumbers them only up to the
// first unused number, so that an interrupted shift can safely be repeated.
func (r *rotation) shift() error {
	free := 1
	for free < r.limit.Keep && r.exists(partName(r.name, free, 1)) {
		free++
	}
	for n := free; n > 1; n-- {
		if err := r.rename(partName(r.name, n-1, 1), partName(r.name, n, 1)); err != nil {
			return err
		}
	}
	if err := r.at(shifted); err != nil {
		return err
	}
	if err := r.rename(r.pendingName(), r.newestPart()); err != nil {
		return err
	}
	if err := r.at(named); err != nil {
		return err
	}
	return r.prune(r.limit.Keep, r.limit.Size*int64(r.limit.Keep))
}

// makeRoom deletes the old rotated files that would exceed the limit after this rotation. Deleting them first frees
// their disk space for the new copy.
func (r *rotation) makeRoom() error {
	if r.limit.Keep < 2 {
		return nil // keep the newest rotated file, because it stores the log position
	}
	return r.prune(r.limit.Keep-1, r.limit.Size*int64(r.limit.Keep-1))
}

// prune deletes the oldest rotated files until at most keep files and the given number of bytes remain. The newest file
// is never deleted to meet the byte limit.
func (r *rotation) prune(keep int, bytes int64) error {
	for n := 1; ; n++ {
		name := partName(r.name, n, 1)
		var st unix.Stat_t
		err := unix.Fstatat(int(r.dir.Fd()), name, &st, unix.AT_SYMLINK_NOFOLLOW)
		if errors.Is(err, unix.ENOENT) {
			return nil
		}
		if err != nil {
			return err
		}
		if bytes -= st.Size; n <= keep && (n == 1 || bytes >= 0) {
			continue
		}
		if err := r.remove(name); err != nil {
			return err
		}
	}
}

func (r *rotation) exists(name string) bool {
	return unix.Faccessat(int(r.dir.Fd()), name, unix.F_OK, unix.AT_SYMLINK_NOFOLLOW) == nil
}

func (r *rotation) rename(from, to string) error {
	err := unix.Renameat(int(r.dir.Fd()), from, int(r.dir.Fd()), to)
	if err != nil {
		return errors.Join(errors.New("rename "+from+" to "+to), err)
	}
	return nil
}

// remove deletes a file that rotation created. A missing file is not an error.
func (r *rotation) remove(name string) error {
	err := unix.Unlinkat(int(r.dir.Fd()), name, 0)
	if err != nil && !errors.Is(err, unix.ENOENT) {
		return errors.Join(errors.New("remove "+name), err)
	}
	return nil
}
