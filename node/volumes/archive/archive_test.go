//go:build linux

package archive

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"

	"muster/node/volumes/tree"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func treeAt(t testing.TB, dir string) []Tree {
	root, err := os.Open(dir)
	check(t, err)
	t.Cleanup(func() { root.Close() })
	return []Tree{{Path: "data", Root: root, Limit: 1 << 20}}
}

// sample returns a directory with each kind of entry, and its archive.
func sample(t testing.TB) (string, []byte) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	check(t, errors.Join(
		os.Mkdir(at("sub"), 0o750), os.WriteFile(at("sub/\xff"+strings.Repeat("n", 200)), []byte("text"), 0o640),
		os.WriteFile(at("a"), []byte("linked"), 0o600), os.Link(at("a"), at("sub/b")), unix.Chmod(at("a"), 0o4751),
		os.Symlink("/nowhere", at("link")), unix.Mkfifo(at("pipe"), 0o600),
	))
	_ = unix.Setxattr(at("a"), "user.x=y", []byte{0, 1}, 0) // not every file system has attributes
	_ = os.Lchown(at("link"), 70, 3_000_000)                // only for root
	f, err := os.Create(at("sparse"))
	check(t, err)
	_, err = f.WriteAt([]byte("middle"), 4<<20)
	check(t, errors.Join(err, f.Truncate(8<<20), f.Close()))
	var out bytes.Buffer
	check(t, Write(context.Background(), &out, Manifest{Service: "/db"}, treeAt(t, dir), &Progress{}))
	return dir, out.Bytes()
}

func contents(t *testing.T, dir string) (all []any) {
	check(t, tree.Walk(t.Context(), treeAt(t, dir)[0].Root, func(f *tree.WalkEntry) error {
		e := f.Entry
		if f.Allocated > 1<<20 {
			t.Errorf("%s occupies %d bytes", e.Path, f.Allocated)
		}
		var data []byte
		var err error
		if e.Accessed = (tree.Time{}); e.Type() == unix.S_IFREG {
			data, err = os.ReadFile(filepath.Join(dir, e.Path))
		}
		all = append(all, e, string(data))
		return err
	}))
	return all
}

func TestExtractRestoresEveryKindOfEntry(t *testing.T) {
	from, archive := sample(t)
	to := t.TempDir()
	m, err := Extract(t.Context(), bytes.NewReader(archive), treeAt(t, to), &Progress{})
	check(t, err)
	if diff := cmp.Diff(contents(t, from), contents(t, to)); diff != "" || m.Service != "/db" {
		t.Errorf("got a backup of %q with these differences:\n%.2000s", m.Service, diff)
	}
}

func TestGNUTarExtractsABackup(t *testing.T) {
	from, archive := sample(t)
	plain, err := zstd.NewReader(bytes.NewReader(archive))
	check(t, err)
	defer plain.Close()
	to := t.TempDir()
	extract := exec.Command("tar", "-xp", "--xattrs", "--numeric-owner", "--delay-directory-restore", "-C", to)
	extract.Stdin = plain
	if out, err := extract.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if diff := cmp.Diff(contents(t, from), contents(t, filepath.Join(to, "data"))); diff != "" {
		t.Errorf("the extracted tree differs:\n%.2000s", diff)
	}
}

func TestExtractRejectsDamage(t *testing.T) {
	_, archive := sample(t)
	flipped := bytes.Clone(archive)
	flipped[len(flipped)-1] ^= 1
	for name, damaged := range map[string][]byte{
		"empty": nil, "half": archive[:len(archive)/2], "no checksum": archive[:len(archive)-4], "wrong checksum": flipped,
	} {
		if _, err := Extract(t.Context(), bytes.NewReader(damaged), treeAt(t, t.TempDir()), &Progress{}); err == nil {
			t.Errorf("%s: the archive was accepted", name)
		}
	}
	small := treeAt(t, t.TempDir())
	small[0].Limit = 2000
	if _, err := Extract(t.Context(), bytes.NewReader(archive), small, &Progress{}); err == nil ||
		!strings.Contains(err.Error(), "does not fit") {
		t.Errorf("got error %v for a volume that is too small", err)
	}
}

// tarOf returns an uncompressed backup with the given empty entries.
func tarOf(t testing.TB, headers ...tar.Header) []byte {
	const manifest = `{"format":1,"volumes":[{"path":"data","directory":"data"}]}`
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	check(t, w.WriteHeader(&tar.Header{Name: manifestName, Size: int64(len(manifest))}))
	_, err := w.Write([]byte(manifest))
	check(t, err)
	for _, h := range append([]tar.Header{{Name: "data/", Typeflag: tar.TypeDir}}, headers...) {
		h.Mode, h.Uid, h.Gid = 0o700, os.Getuid(), os.Getgid()
		check(t, w.WriteHeader(&h))
	}
	check(t, w.Close())
	return out.Bytes()
}

// extractBeside extracts an archive into a directory, and checks that the directory next to it is unchanged.
func extractBeside(t *testing.T, plain []byte) error {
	parent := t.TempDir()
	volume, other := filepath.Join(parent, "volume"), filepath.Join(parent, "other")
	check(t, errors.Join(os.Mkdir(volume, 0o755), os.Mkdir(other, 0o755), os.WriteFile(other+"/file", nil, 0o644)))
	before := contents(t, other)
	_, err := Extract(t.Context(), bytes.NewReader(zstd.EncodeTo(nil, plain)), treeAt(t, volume), &Progress{})
	if _, rejected := Verify(bytes.NewReader(zstd.EncodeTo(nil, plain))); rejected != nil && err == nil {
		t.Errorf("Verify rejects an archive that can be extracted: %v", rejected)
	}
	if diff := cmp.Diff(before, contents(t, other)); diff != "" {
		t.Errorf("the archive changed another directory:\n%s", diff)
	}
	return err
}

var escapes = map[string][]tar.Header{
	"missing directory": {{Name: "data/d/file"}},
	"long name":         {{Name: "data/" + strings.Repeat("x", 256)}},
	"parent":            {{Name: "data/../other/new"}},
	"through a symlink": {{Name: "data/l", Typeflag: tar.TypeSymlink, Linkname: "../other"}, {Name: "data/l/new"}},
	"hard link":         {{Name: "data/h", Typeflag: tar.TypeLink, Linkname: "../other/file"}},
	"hard link through a symlink": {
		{Name: "data/l", Typeflag: tar.TypeSymlink, Linkname: "../other"},
		{Name: "data/h", Typeflag: tar.TypeLink, Linkname: "data/l/file"},
	},
	"directory replaced by a symlink": {
		{Name: "data/l/", Typeflag: tar.TypeDir}, {Name: "data/l", Typeflag: tar.TypeSymlink, Linkname: "../other"},
	},
	"root replaced by a symlink": {{Name: "data", Typeflag: tar.TypeSymlink, Linkname: "other"}},
	"device":                     {{Name: "data/null", Typeflag: tar.TypeChar, Devmajor: 1, Devminor: 3}},
}

func TestExtractStaysInsideTheVolume(t *testing.T) {
	check(t, extractBeside(t, tarOf(t, tar.Header{Name: "data/file"})))
	for name, headers := range escapes {
		if extractBeside(t, tarOf(t, headers...)) == nil {
			t.Errorf("%s: the archive was accepted", name)
		}
		if _, err := Verify(bytes.NewReader(zstd.EncodeTo(nil, tarOf(t, headers...)))); err == nil {
			t.Errorf("%s: the archive verifies, but cannot be extracted", name)
		}
	}
}

func FuzzExtract(f *testing.F) {
	for _, headers := range escapes {
		f.Add(tarOf(f, headers...))
	}
	f.Fuzz(func(t *testing.T, plain []byte) { _ = extractBeside(t, plain) }) // most inputs are invalid
}
