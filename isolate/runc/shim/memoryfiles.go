//go:build cgo

package shim

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"muster/isolate/runc/state"
)

// memoryFiles creates a file or a directory tree in memory, and returns its path. Secrets are placed on a ramfs, which
// is never swapped.
func (s *stager) memoryFiles(files state.Files) string {
	dir := s.scratch()
	if files.Executable {
		s.mount("tmpfs", dir, unix.MS_NOSUID|unix.MS_NODEV, "mode=700")
	} else {
		s.mount("ramfs", dir, unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, "mode=700")
	}
	top := filepath.Join(dir, "secret")
	s.writeFiles(top, files)
	return top
}

// writeFiles creates a file or a directory tree at the path top.
func (s *stager) writeFiles(top string, files state.Files) {
	if s.err != nil {
		return
	}
	for _, f := range files.List {
		s.recordError(writeMemoryFile(top, f), "secret")
	}
	s.recordError(filepath.WalkDir(top, func(path string, _ fs.DirEntry, err error) error {
		if err == nil {
			err = os.Chown(path, files.UID, files.GID)
			s.shiftOwner(path)
		}
		return err
	}), "secret")
}

func writeMemoryFile(top string, f state.File) error {
	if f.Path != "" && !filepath.IsLocal(f.Path) {
		return errors.New("a file's path leads outside the volume")
	}
	path := filepath.Join(top, f.Path)
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	switch {
	case err != nil:
	case f.Dir:
		err = os.MkdirAll(path, 0o755)
	default:
		err = os.WriteFile(path, f.Data, 0o600)
	}
	if err != nil {
		return err
	}
	return os.Chmod(path, fs.FileMode(f.Mode).Perm())
}
