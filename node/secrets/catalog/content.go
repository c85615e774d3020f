package catalog

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
)

// Limits on the content of one version.
const (
	MaxSecretSize = 1 << 20 // bytes
	MaxConfigSize = 4 << 20 // bytes, of all files together
	MaxFiles      = 2000    // files and directories in a config
	maxEntries    = 10_000  // like MaxFiles, but including the directories that paths imply
	maxPath       = 1024    // bytes
)

// MaxSize returns the maximum size of a version, in bytes.
func (k Kind) MaxSize() int {
	if k == Secret {
		return MaxSecretSize
	}
	return MaxConfigSize
}

// File is a file or a directory.
type File struct {
	Path string `json:"path,omitempty"` // relative and slash-separated; "" unless the file is part of a tree
	Dir  bool   `json:"dir,omitempty"`  // needed only for empty directories; "." is the root
	Mode uint32 `json:"mode,omitempty"` // permission bits [0444; 0755 for a directory]
	Data []byte `json:"data,omitempty"`
}

// Content is either one File without a path, or the files of a directory tree.
type Content []File

// Value returns the Content that consists of a single value.
func Value(data []byte) Content { return Content{{Data: data}} }

// IsDir reports whether the content is a directory tree.
func (c Content) IsDir() bool { return len(c) != 1 || c[0].Path != "" }

// Size returns the total size of the files, in bytes.
func (c Content) Size() (size int) {
	for _, f := range c {
		size += len(f.Data)
	}
	return size
}

// Sorted returns a copy of the content that is sorted by path.
func (c Content) Sorted() Content {
	return slices.SortedFunc(slices.Values(c), func(a, b File) int { return strings.Compare(a.Path, b.Path) })
}

// Equal reports whether two contents have the same files, in any order.
func (c Content) Equal(other Content) bool {
	return slices.EqualFunc(c.Sorted(), other.Sorted(), func(a, b File) bool {
		return a.Path == b.Path && a.Dir == b.Dir && a.Mode == b.Mode && bytes.Equal(a.Data, b.Data)
	})
}

// Digest returns a hash that is the same for two contents if they are Equal.
func (c Content) Digest() string {
	h := sha256.New()
	for _, f := range c.Sorted() {
		fmt.Fprintf(h, "%x %t %o %x\n", f.Path, f.Dir, f.Mode, sha256.Sum256(f.Data))
	}
	return fmt.Sprintf("%x", h.Sum(nil))
}

// Validate returns an error unless the content can be stored as the given kind. Errors never include file data.
func (c Content) Validate(kind Kind) error {
	switch {
	case len(c) == 0:
		return errors.New("files: is required")
	case kind == Secret && c.IsDir():
		return errors.New("files: a secret is a single value; use a config for a directory")
	case kind == Secret && c.Size() == 0:
		return errors.New("the value is empty")
	case c.Size() > kind.MaxSize():
		return fmt.Errorf("the %s has %d bytes, over the limit of %d MiB", kind, c.Size(), kind.MaxSize()>>20)
	case len(c) > MaxFiles:
		return fmt.Errorf("the %s has %d files, over the limit of %d", kind, len(c), MaxFiles)
	}
	isDir := map[string]bool{}
	for _, f := range c {
		if err := f.validate(c.IsDir()); err != nil {
			return fmt.Errorf("file %.100q: %w", f.Path, err)
		}
		if _, repeated := isDir[f.Path]; repeated {
			return fmt.Errorf("file %q: is listed twice", f.Path)
		}
		isDir[f.Path] = f.Dir
	}
	for _, f := range c {
		for parent := path.Dir(f.Path); parent != "."; parent = path.Dir(parent) {
			if dir, listed := isDir[parent]; listed && !dir {
				return fmt.Errorf("file %q: %q is not a directory", f.Path, parent)
			}
			isDir[parent] = true
		}
		if len(isDir) > maxEntries {
			return fmt.Errorf("the paths of the %s imply more than %d files and directories", kind, maxEntries)
		}
	}
	return nil
}

func (f File) validate(inTree bool) error {
	switch {
	case f.Mode > 0o777:
		return fmt.Errorf("mode %#o is not between 0 and 0777", f.Mode)
	case f.Dir && (len(f.Data) > 0 || !inTree):
		return errors.New("a directory needs a path and cannot have data")
	case inTree && !isLocal(f.Path) && (f.Path != "." || !f.Dir):
		return errors.New("the path must be relative and stay inside the config")
	case len(f.Path) > maxPath:
		return fmt.Errorf("the path is longer than %d bytes", maxPath)
	}
	return nil
}

// isLocal reports whether p is a clean path below the root of a tree.
func isLocal(p string) bool {
	return p != "" && path.Clean("/"+p) == "/"+p && !strings.ContainsRune(p, 0)
}
