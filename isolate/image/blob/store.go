package blob

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// PushedScope is the scope of the blobs of images that were pushed to the cluster.
const PushedScope = "pushed"

// These start the scopes of the blobs that were pulled without and with credentials.
const (
	RegistryScope   = "registry "
	RepositoryScope = "repository "
)

// FileScope starts the scopes of fetched files. Their Ref may lack a digest, because a URI need not have a checksum. The
// digest is then that of the first download, and is stored next to the blob.
const FileScope = "file "

// Upstream completes a download from outside the cluster. It must read through throttle.
type Upstream func(throttle func(io.Reader) io.Reader) error

// Ref identifies a blob.
type Ref struct {
	// Scope says where the blob came from. Equal content in two scopes is two blobs, so that knowing a digest does not
	// give access to a blob from a private repository.
	Scope  string `json:"scope"`
	Digest string `json:"digest"` // sha256:HEX
	Size   int64  `json:"size"`   // bytes
}

// Key is the name of a blob's file. It does not reveal the Ref.
type Key string

// Key returns the key of r.
func (r Ref) Key() Key {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %d", r.Scope, r.Digest, r.Size))
	return Key(hex.EncodeToString(sum[:]))
}

// IsFile reports whether r is a fetched file, and not part of an image.
func (r Ref) IsFile() bool { return strings.HasPrefix(r.Scope, FileScope) }

// Valid reports whether k has the format of a key.
func (k Key) Valid() bool { return isSHA256(string(k)) }

func isSHA256(text string) bool {
	return len(text) == 2*sha256.Size && strings.Trim(text, "0123456789abcdef") == ""
}

// Check returns an error if the digest or the size is malformed.
func (r Ref) Check() error {
	sum, ok := strings.CutPrefix(r.Digest, "sha256:")
	if (!ok || !isSHA256(sum)) && (r.Digest != "" || !r.IsFile()) {
		return fmt.Errorf("digest %q is not sha256: followed by 64 hexadecimal digits", r.Digest)
	}
	if r.Size < 0 || r.Size > 1<<50 {
		return fmt.Errorf("size %d of blob %s is out of range", r.Size, r.Digest)
	}
	return nil
}

const (
	partialSuffix = ".partial"
	digestSuffix  = ".digest"
)

// Store is a directory of blobs. It is safe for concurrent use. A file gets its final name only after it has been
// verified and synced, so the directory is the entire state.
type Store struct {
	dir      string
	makeRoom func(ctx context.Context, size int64) error

	mu        sync.Mutex
	downloads map[Key]*Download
	pinned    map[Key]int
}

// Open opens the store in dir. During a download, the store calls makeRoom before it writes the next size bytes.
func Open(dir string, makeRoom func(ctx context.Context, size int64) error) (*Store, error) {
	s := &Store{dir: dir, makeRoom: makeRoom, downloads: map[Key]*Download{}, pinned: map[Key]int{}}
	return s, os.MkdirAll(dir, 0o700)
}

// Path returns the name of a complete blob's file.
func (s *Store) Path(k Key) string { return filepath.Join(s.dir, string(k)) }

// Has reports whether a blob is complete.
func (s *Store) Has(k Key) bool {
	if !k.Valid() {
		return false
	}
	_, err := os.Stat(s.Path(k))
	return err == nil
}

// Size returns the size of a complete blob, or 0 if the store does not have it.
func (s *Store) Size(k Key) int64 {
	info, err := os.Stat(s.Path(k))
	if err != nil {
		return 0
	}
	return info.Size()
}

// StoredBytes returns the number of bytes of a complete or partial blob that are on disk.
func (s *Store) StoredBytes(r Ref) int64 {
	path := s.Path(r.Key())
	for _, name := range []string{path + partialSuffix, path} { // in the order of the final rename
		if info, err := os.Stat(name); err == nil {
			return info.Size()
		}
	}
	return 0
}

// Open opens a complete blob.
func (s *Store) Open(r Ref) (*os.File, error) { return os.Open(s.Path(r.Key())) }

// Verify reports whether a blob is complete and matches its digest. It deletes a blob that does not match.
func (s *Store) Verify(r Ref) (bool, error) {
	f, err := s.Open(r)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer f.Close()
	sum := sha256.New()
	n, err := io.Copy(sum, io.NewSectionReader(f, 0, r.Size+1))
	if err != nil || n == r.Size && digestOf(sum) == s.Digest(r) {
		return err == nil, err
	}
	return false, removeIfExists(f.Name())
}

func digestOf(sum hash.Hash) string { return "sha256:" + hex.EncodeToString(sum.Sum(nil)) }

// Digest returns the digest of a blob. It returns "" if r has none and the blob is not complete.
func (s *Store) Digest(r Ref) string {
	if r.Digest != "" || !s.Has(r.Key()) {
		return r.Digest
	}
	stored, _ := os.ReadFile(s.Path(r.Key()) + digestSuffix) // without this file, the blob fails verification
	return string(stored)
}

func removeIfExists(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Pin protects blobs from Sweep until unpin is called. Calling unpin again does nothing.
func (s *Store) Pin(refs ...Ref) (unpin func()) {
	add := func(n int) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, r := range refs {
			k := r.Key()
			if s.pinned[k] += n; s.pinned[k] == 0 {
				delete(s.pinned, k)
			}
		}
	}
	add(1)
	return sync.OnceFunc(func() { add(-1) })
}

// Sweep deletes the complete and partial blobs for which keep returns false, unless they are pinned or being
// downloaded. keep must not call the store, except for Path.
func (s *Store) Sweep(keep func(k Key, written time.Time) bool) error {
	entries, err := os.ReadDir(s.dir)
	deleted := map[Key]bool{} // a blob's digest file is listed after the blob
	for _, e := range entries {
		info, statErr := e.Info()
		if statErr != nil {
			continue // renamed or deleted since ReadDir
		}
		name, _, _ := strings.Cut(e.Name(), ".")
		k := Key(name)
		s.mu.Lock()
		if s.pinned[k] == 0 && s.downloads[k] == nil && (deleted[k] && !s.Has(k) || !keep(k, info.ModTime())) {
			deleted[k] = true
			err = errors.Join(err, removeIfExists(filepath.Join(s.dir, e.Name())))
		}
		s.mu.Unlock()
	}
	return err
}
