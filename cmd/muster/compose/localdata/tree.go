package localdata

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"

	"muster/cmd/muster/compose/storage"
	"muster/node/volumes/archive"
	"muster/node/volumes/merge"
)

// Tree lists the source of a bind mount. A single file has the name storage.FileName.
type Tree struct {
	Path    string // without symbolic links
	Size    int64  // bytes
	IsFile  bool
	entries []entry // directories precede their entries
}

type entry struct {
	name, local string
	info        fs.FileInfo
}

// Scan lists a file or a directory. It leaves out sockets and devices.
func Scan(source string) (*Tree, error) {
	root, err := filepath.EvalSymlinks(source)
	if err != nil {
		return nil, err
	}
	t := &Tree{Path: root}
	return t, filepath.Walk(root, func(local string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(root, local)
		switch {
		case name == "." && info.Mode().IsRegular():
			t.IsFile, name = true, storage.FileName
		case name == "." && !info.IsDir():
			return fmt.Errorf("%s is neither a regular file nor a directory", source)
		case info.Mode()&(fs.ModeSocket|fs.ModeDevice) != 0:
			return nil
		}
		if t.entries = append(t.entries, entry{filepath.ToSlash(name), local, info}); info.Mode().IsRegular() {
			t.Size += info.Size()
		}
		return err
	})
}

func directory(name string) *tar.Header {
	return &tar.Header{Name: name, Typeflag: tar.TypeDir, Mode: 0o755}
}

// WriteAll adds all entries to an archive. It fails if any has changed since the scan.
func (t *Tree) WriteAll(add archive.AddFunc) error {
	if err := writeEntries(add, ".", t.entries); err != nil {
		return err
	}
	return checkUnchanged(t.entries)
}

// WriteList adds a list of changes to an archive, as package merge expects it.
func WriteList(add archive.AddFunc, changes []merge.Change) error {
	list, err := json.Marshal(changes)
	if err == nil {
		err = add(directory("."), nil)
	}
	if err != nil {
		return err
	}
	h := &tar.Header{Name: merge.ListFile, Typeflag: tar.TypeReg, Mode: 0o600, Size: int64(len(list))}
	return add(h, bytes.NewReader(list))
}

// WriteChanges adds a list of changes and their files to an archive.
func (t *Tree) WriteChanges(add archive.AddFunc, changes []merge.Change) error {
	wanted := map[string]bool{}
	for _, c := range changes {
		for name := c.Path; name != "."; name = path.Dir(name) {
			wanted[name] = true
		}
	}
	var selected []entry
	for _, e := range t.entries {
		if wanted[e.name] {
			selected = append(selected, e)
		}
	}
	if err := WriteList(add, changes); err != nil {
		return err
	}
	if err := writeEntries(add, merge.FilesDir, selected); err != nil {
		return err
	}
	return checkUnchanged(selected)
}

func writeEntries(add archive.AddFunc, dir string, entries []entry) error {
	if len(entries) == 0 || entries[0].name != "." {
		if err := add(directory(dir), nil); err != nil {
			return err
		}
	}
	seen := hardLinks{}
	for _, e := range entries {
		h, err := e.header()
		if err != nil {
			return err
		}
		h.Name = path.Join(dir, e.name)
		if first := seen.firstName(e); first != e.name {
			h.Typeflag, h.Linkname, h.Size = tar.TypeLink, path.Join(dir, first), 0
		}
		if err := e.write(add, h); err != nil {
			return fmt.Errorf("copy %s: %w", e.local, err)
		}
	}
	return nil
}

// hardLinks holds regular files by size and modification time.
type hardLinks map[[2]int64][]entry

// firstName returns the name under which an entry's file was first seen.
func (l hardLinks) firstName(e entry) string {
	key := [2]int64{e.info.Size(), e.info.ModTime().UnixNano()}
	for _, other := range l[key] {
		if os.SameFile(e.info, other.info) {
			return other.name
		}
	}
	if e.info.Mode().IsRegular() {
		l[key] = append(l[key], e)
	}
	return e.name
}

func (e entry) header() (h *tar.Header, err error) {
	var target string
	if e.info.Mode().Type() == fs.ModeSymlink {
		if target, err = os.Readlink(e.local); err != nil {
			return nil, err
		}
	}
	if h, err = tar.FileInfoHeader(e.info, target); err == nil && runtime.GOOS == "windows" {
		h.Mode |= 0o111 // Windows has no such permission
	}
	return h, err
}

func (e entry) write(add archive.AddFunc, h *tar.Header) error {
	if h.Typeflag != tar.TypeReg {
		return add(h, nil)
	}
	f, err := os.Open(e.local)
	if err != nil {
		return err
	}
	defer f.Close()
	return add(h, f)
}

// checkUnchanged also detects new entries, because they change the modification time of their directory.
func checkUnchanged(entries []entry) error {
	for _, e := range entries {
		now, err := os.Lstat(e.local)
		if err != nil {
			return err
		}
		if now.Size() != e.info.Size() || !now.ModTime().Equal(e.info.ModTime()) {
			return fmt.Errorf("%s changed during the copy: stop the program that writes to it", e.local)
		}
	}
	return nil
}
