package volume

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// This file recognizes the volumes of generation 0 that are incomplete, although they have no Copy.

// incompleteError is an ErrIncomplete with its own message.
type incompleteError string

func (e incompleteError) Error() string { return string(e) }
func (incompleteError) Unwrap() error   { return ErrIncomplete }

// Errors that match ErrIncomplete.
var (
	ErrBlank      error = incompleteError("the copy has no data: it has had no complete pass, and no task has used it")
	ErrExtracting error = incompleteError("the volume has only a part of a backup, because its restore has not finished")
)

// IsBlank reports whether nothing has ever been stored in the data directory of a volume with the given generation.
//
// A standby copy is blank until its first pass begins, because its node does not learn its purpose earlier. So is the
// volume of an instance that has not started yet. A blank volume may therefore be mounted, but it is no copy of any data.
func IsBlank(dir string, generation uint64) (bool, error) {
	if generation > 0 {
		return false, nil
	}
	state, err := ReadCopy(dir)
	if err != nil || state.First.ID != "" {
		return false, err
	}

	d, err := os.Open(dir)
	if err != nil {
		return false, err
	}
	defer d.Close()
	names, err := d.Readdirnames(2)
	if errors.Is(err, io.EOF) {
		return true, nil
	}
	return slices.Equal(names, []string{"lost+found"}), err // the root of a MOUNT disk
}

// extractingAttributes mark a data directory from the start of a restore until its data is durable. They are in order of
// preference, like markerAttributes.
var extractingAttributes = []string{"trusted.extracting.muster.volume", "user.extracting.muster.volume"}

// BeginExtraction durably marks an open data directory as incomplete. It does nothing on a file system without extended
// attributes, where a restore must still work.
func BeginExtraction(dir *os.File) error {
	for _, name := range extractingAttributes {
		err := unix.Fsetxattr(int(dir.Fd()), name, nil, 0)
		if err == nil {
			return dir.Sync()
		}
		if !errors.Is(err, fs.ErrPermission) && !errors.Is(err, unix.ENOTSUP) {
			return &fs.PathError{Op: "setxattr", Path: dir.Name(), Err: err}
		}
	}
	return nil
}

// FinishExtraction durably undoes BeginExtraction.
func FinishExtraction(dir *os.File) error {
	for _, name := range extractingAttributes {
		if _, err := unix.Fgetxattr(int(dir.Fd()), name, nil); err != nil {
			continue
		}
		if err := unix.Fremovexattr(int(dir.Fd()), name); err != nil {
			return &fs.PathError{Op: "removexattr", Path: dir.Name(), Err: err}
		}
	}
	return dir.Sync()
}

func isExtracting(dir string) bool {
	return slices.ContainsFunc(extractingAttributes, func(name string) bool {
		_, err := unix.Getxattr(dir, name, nil) // ReadCopy reports a directory that cannot be read
		return err == nil
	})
}
