package image

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/containerd/containerd/v2/pkg/archive"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"

	"muster/isolate"
)

// layerInfo is layer.json beside an unpacked layer.
type layerInfo struct {
	Chain string // names the layer and all below it: attributes of directories that it does not name are inherited
	Size  int64  // bytes of its files
}

// chainIDs names each layer together with those below it, as the OCI's image
// specification does.
func chainIDs(diffs []v1.Hash) []string {
	var out []string
	for n, d := range diffs {
		id := d.String()
		if n > 0 {
			sum := sha256.Sum256([]byte(out[n-1] + " " + id))
			id = "sha256:" + hex.EncodeToString(sum[:])
		}
		out = append(out, id)
	}
	return out
}

// layerDir is short, because the names of all layers must fit into one page; the
// whole name is in layer.json.
func (s *Store) layerDir(chain string) string {
	_, digest, _ := strings.Cut(chain, ":")
	return s.path("layers", digest[:min(24, len(digest))])
}

func (s *Store) layer(chain string) (layerInfo, error) {
	var info layerInfo
	err := readJSON(filepath.Join(s.layerDir(chain), "layer.json"), &info)
	if err == nil && info.Chain != "" && info.Chain != chain {
		err = fmt.Errorf("layers %s and %s have one name", info.Chain, chain)
	}
	return info, err
}

func (s *Store) hasLayer(chain string) (bool, error) {
	info, err := s.layer(chain)
	return info.Chain != "", err
}

// dirs are where the layers are unpacked, uppermost first.
func (s *Store) dirs(chains []string) []string {
	var out []string
	for _, chain := range chains {
		out = append([]string{filepath.Join(s.layerDir(chain), "fs")}, out...)
	}
	return out
}

// unpack makes a layer of a tar stream, on those below it. It is whole, on disk
// and what its digest says, or not there.
func (s *Store) unpack(ctx context.Context, chain string, diff v1.Hash, below []string, tar io.Reader) error {
	part, err := os.MkdirTemp(s.path("part"), "layer-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(part) // nothing is left of it once it has its name
	root := filepath.Join(part, "fs")
	if err := errors.Join(os.Mkdir(root, 0o755), os.Chmod(root, 0o755), inherit(root, s.dirs(below))); err != nil {
		return err
	}
	sum := sha256.New()
	all := io.TeeReader(tar, sum)
	size, err := applyLayer(ctx, root, s.dirs(below), all, s.fitting(ctx))
	if err == nil {
		err = drain(all)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil {
		return fmt.Errorf("unpack: %w", err)
	}
	if got := digest(sum); got != diff.String() {
		return fmt.Errorf("%w: the layer is %s, its image says %s", isolate.ErrStart, got, diff)
	}
	if err := writeJSON(filepath.Join(part, "layer.json"), layerInfo{Chain: chain, Size: size}); err != nil {
		return err
	}
	if err := syncDisk(part); err != nil {
		return err
	}
	return os.Rename(part, s.layerDir(chain))
}

// inherit gives the top of a layer what the layer below has as its own: a layer
// need not name it.
func inherit(root string, below []string) error {
	if len(below) == 0 {
		return nil
	}
	info, err := os.Lstat(below[0])
	if err != nil {
		return err
	}
	var st unix.Stat_t
	if err := unix.Lstat(below[0], &st); err != nil {
		return err
	}
	return errors.Join(os.Lchown(root, int(st.Uid), int(st.Gid)), os.Chmod(root, info.Mode()))
}

// drain reads what follows an archive's end: padding, and part of what is hashed.
func drain(r io.Reader) error {
	const most = 64 << 20
	n, err := io.Copy(io.Discard, io.LimitReader(r, most))
	if err == nil && n == most {
		err = fmt.Errorf("%w: a layer goes on after its end", isolate.ErrStart)
	}
	return err
}

func digest(h hash.Hash) string { return "sha256:" + hex.EncodeToString(h.Sum(nil)) }

// syncDisk has all that was written to the file system of dir on disk: after a
// crash of the machine a layer that has its name is whole.
func syncDisk(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Syncfs(int(f.Fd()))
}

// room is what images may still take of the disk, and how large that is.
type room struct{ bytes, files, disk int64 }

func (r room) has(size int64) bool { return r.bytes >= size && r.files > 0 }

func (s *Store) room() (room, error) {
	var st unix.Statfs_t
	err := unix.Statfs(s.cfg.Dir, &st)
	return roomOf(&st), err
}

// look is how many bytes are written between two looks at the disk, which others fill, too.
const look = 32 << 20

// roomOf leaves a hundredth of the disk to others.
func roomOf(st *unix.Statfs_t) room {
	r := room{bytes: int64(st.Bavail-min(st.Bavail, st.Blocks/100)) * st.Bsize, files: 1 << 62, disk: int64(st.Blocks) * st.Bsize}
	if st.Files > 0 && st.Ffree <= st.Files { // CephFS has -1 left
		r.files = int64(st.Ffree - min(st.Ffree, st.Files/100))
	}
	return r
}

// fitting refuses an archive before what it would unpack to fills the disk: a few
// bytes of it can stand for any number.
func (s *Store) fitting(ctx context.Context) archive.Filter {
	var left room
	all := int64(0) // files can take each other's place for ever
	return func(h *tar.Header) (bool, error) {
		size := int64(2 * 4096) // a block that is not full, and one of attributes
		if h.Typeflag == tar.TypeReg {
			size += h.Size
		}
		if !left.has(size) {
			var err error
			if left, err = s.makeRoom(ctx, size); err != nil {
				return false, err
			}
			left.bytes = min(left.bytes, size+look)
		}
		if all += size; all > 4*left.disk { // small files count for more than they take
			return false, fmt.Errorf("%w: a layer holds more than any disk of this size", isolate.ErrStart)
		}
		left.bytes, left.files = left.bytes-size, left.files-1
		return true, nil
	}
}

// decompress tells by its first bytes how a layer is compressed.
func decompress(r io.Reader) (io.ReadCloser, error) {
	b := bufio.NewReaderSize(r, 1<<16)
	head, err := b.Peek(4)
	if err != nil && err != io.EOF {
		return nil, err
	}
	switch {
	case bytes.HasPrefix(head, []byte{0x1f, 0x8b}):
		return gzip.NewReader(b)
	case isZstd(head):
		z, err := zstd.NewReader(b, zstd.WithDecoderConcurrency(1)) // the library limits the window to 512 MB
		if err != nil {
			return nil, err
		}
		return z.IOReadCloser(), nil
	}
	return io.NopCloser(b), nil
}

// isZstd reports whether a stream starts with a zstd frame, or with a skippable frame such as pzstd writes
// (RFC 8878, 3.1.1 and 3.1.2).
func isZstd(head []byte) bool {
	if len(head) < 4 {
		return false
	}
	magic := binary.LittleEndian.Uint32(head)
	return magic == 0xFD2FB528 || magic&^0xF == 0x184D2A50
}
