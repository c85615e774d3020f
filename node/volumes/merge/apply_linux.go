package merge

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/lib/beneath"
)

const maxListSize = 16 << 20

// Edits is an extracted archive with edits for a volume on the same file system.
type Edits struct {
	Changes  []Change
	HasFiles bool

	staged, volume *os.Root
}

// Read reads the list of changes.
func Read(staged, volume *os.Root) (*Edits, error) {
	list, err := regularFiles{staged}.Open(ListFile)
	if err != nil {
		return nil, err
	}
	defer list.Close()
	e := &Edits{staged: staged, volume: volume}
	if err := json.NewDecoder(io.LimitReader(list, maxListSize)).Decode(&e.Changes); err != nil {
		return nil, fmt.Errorf("%s: %w", ListFile, err)
	}
	for _, c := range e.Changes {
		if !fs.ValidPath(c.Path) || c.Path == "." {
			return nil, fmt.Errorf("%s: %.200q is not a path inside the volume", ListFile, c.Path)
		}
	}
	_, err = staged.Lstat(FilesDir)
	if e.HasFiles = err == nil; errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return e, err
}

// Conflicts returns the paths that both the client and a container have changed.
func (e *Edits) Conflicts(ctx context.Context) (paths []string, err error) {
	for _, c := range e.Changes {
		conflict, err := e.hasConflict(c)
		if err = errors.Join(err, context.Cause(ctx)); err != nil {
			return nil, err
		}
		if conflict && (c.Delete || !c.Force) {
			paths = append(paths, c.Path)
		}
	}
	return paths, nil
}

func (e *Edits) hasConflict(c Change) (bool, error) {
	info, err := e.volume.Lstat(c.Path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) {
		return !c.Delete && (c.From != "" || e.isJournal(c.Path)), nil
	} else if err != nil {
		return false, err
	}
	current, err := Digest(regularFiles{e.volume}, c.Path, info)
	if err != nil || (current == c.To && !c.Delete) {
		return false, err
	}
	// SQLite's recent writes are in a separate file, which would corrupt another version of the database.
	hasJournal := slices.ContainsFunc(journalSuffixes, func(suffix string) bool {
		_, err := e.volume.Lstat(c.Path + suffix)
		return err == nil
	})
	return current != c.From || info.IsDir() || c.To == Directory || hasJournal || e.isJournal(c.Path), nil
}

var journalSuffixes = []string{"-wal", "-journal"}

// isJournal reports whether SQLite would apply a file to a database in the volume, which a container may have changed.
func (e *Edits) isJournal(name string) bool {
	return slices.ContainsFunc(journalSuffixes, func(suffix string) bool {
		database, ok := strings.CutSuffix(name, suffix)
		if !ok {
			return false
		}
		info, err := e.volume.Lstat(database)
		return err == nil && info.Mode().IsRegular()
	})
}

// Apply makes all changes, or none if there are conflicts. Nothing else may modify their paths. It replaces each file
// atomically, and the same edits can be sent again after an interruption. The caller syncs the file system.
func (e *Edits) Apply(ctx context.Context, now time.Time) (conflicts []string, err error) {
	if conflicts, err = e.Conflicts(ctx); err != nil || conflicts != nil {
		return conflicts, err
	}
	for _, c := range e.Changes {
		if err := e.applyChange(c, now); err != nil {
			return nil, fmt.Errorf("update %.200q: %w", c.Path, err)
		}
	}
	return nil, nil
}

func (e *Edits) applyChange(c Change, now time.Time) error {
	if c.Delete {
		err := e.volume.Remove(c.Path)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) {
			return nil
		}
		return err
	}
	if err := e.volume.MkdirAll(path.Dir(c.Path), 0o755); err != nil { // a container may have deleted it
		return err
	}
	from, err := e.staged.OpenFile(path.Join(FilesDir, path.Dir(c.Path)), unix.O_DIRECTORY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it has moved with a new directory
	} else if err != nil {
		return err
	}
	defer from.Close()
	to, err := e.volume.OpenFile(path.Dir(c.Path), unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer to.Close()
	source, target, name := int(from.Fd()), int(to.Fd()), path.Base(c.Path)
	var old unix.Stat_t
	conflict, err := e.hasConflict(c)
	if err == nil {
		err = unix.Fstatat(target, name, &old, unix.AT_SYMLINK_NOFOLLOW)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return unix.Renameat(source, name, target, name)
	case err != nil || c.To == Directory && !conflict:
		return err
	case conflict:
		kept := name + now.UTC().Format(".~20060102T150405.000~")
		if err := unix.Renameat(target, name, target, kept); err != nil {
			return err
		}
	}
	// As after an edit in place, the file keeps its owner.
	if err := unix.Fchownat(source, name, int(old.Uid), int(old.Gid), unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	return unix.Renameat(source, name, target, name)
}

// regularFiles is an fs.ReadLinkFS that never opens a pipe or a device, with which a container could replace a file.
type regularFiles struct{ *os.Root }

func (r regularFiles) ReadLink(name string) (string, error) { return r.Readlink(name) }

func (r regularFiles) Open(name string) (fs.File, error) {
	handle, err := r.OpenFile(name, unix.O_PATH, 0)
	if err != nil {
		return nil, err
	}
	defer handle.Close()
	if info, err := handle.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, errors.Join(err, fmt.Errorf("%.200q is not a regular file", name))
	}
	return os.Open(beneath.Name(handle))
}
