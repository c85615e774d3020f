package merge

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
)

// The entries of an archive with edits. An archive without FilesDir only checks for conflicts.
const (
	ListFile = "changes.json" // a list of Change, in which directories precede their entries
	FilesDir = "files"        // the new versions
)

// Change describes an edited, new or deleted entry.
type Change struct {
	Path string `json:"path"`           // relative to the volume
	From string `json:"from,omitempty"` // Digest of the version that the client copied last; empty for a new entry
	To   string `json:"to"`
	// Force resolves a conflict by renaming the volume's version.
	Force bool `json:"force,omitempty"`
	// Delete removes a file that still has the version From. To is empty, and Force has no effect.
	Delete bool `json:"delete,omitempty"`
}

// Directory is the digest of every directory.
const Directory = "directory"

// maxHashedSize is the size above which the modification time stands in for a file's content.
const maxHashedSize = 1 << 20

// Digest identifies the content of an entry. It ignores the owner and the mode, which many entrypoints change.
func Digest(files fs.FS, name string, info fs.FileInfo) (string, error) {
	hash := sha256.New()
	fmt.Fprintln(hash, info.Mode().Type())
	switch {
	case info.IsDir():
		return Directory, nil
	case info.Mode().Type() == fs.ModeSymlink:
		target, err := fs.ReadLink(files, name)
		if err != nil {
			return "", err
		}
		fmt.Fprint(hash, target)
	case !info.Mode().IsRegular():
	case info.Size() > maxHashedSize:
		fmt.Fprint(hash, info.Size(), info.ModTime().UnixNano())
	default:
		f, err := files.Open(name)
		if err != nil {
			return "", err
		}
		defer f.Close()
		if _, err := io.Copy(hash, io.LimitReader(f, maxHashedSize+1)); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf("%.8x", hash.Sum(nil)), nil
}
