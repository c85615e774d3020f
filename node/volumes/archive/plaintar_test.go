//go:build linux

package archive

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

func plainTarOf(t *testing.T, name string) (plain, compressed []byte) {
	var p, c bytes.Buffer
	z := gzip.NewWriter(&c)
	w := tar.NewWriter(io.MultiWriter(&p, z))
	headerErr := w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: 4, Uid: os.Getuid(), Gid: os.Getgid()})
	_, err := io.WriteString(w, "data")
	if err := errors.Join(headerErr, err, w.Close(), z.Close()); err != nil {
		t.Fatal(err)
	}
	return p.Bytes(), c.Bytes()
}

func oneEmptyTree(t *testing.T) []Tree {
	root, err := os.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	return []Tree{{Path: "data", Root: root, Limit: 1 << 20}}
}

func TestPlainTarWithoutDirectoriesIsRestored(t *testing.T) {
	plain, compressed := plainTarOf(t, "./a/b/file")
	for _, in := range [][]byte{plain, compressed} {
		var backup bytes.Buffer
		if err := ConvertTar(&backup, bytes.NewReader(in)); err != nil || !IsPlainTar(in) || IsPlainTar(backup.Bytes()) {
			t.Fatalf("not recognized or converted: %v", err)
		}
		trees := oneEmptyTree(t)
		_, err := Extract(t.Context(), &backup, trees, &Progress{})
		if got, readErr := os.ReadFile(filepath.Join(trees[0].Root.Name(), "a/b/file")); err != nil || string(got) != "data" {
			t.Errorf("got %q, %v, %v", got, err, readErr)
		}
	}
}

func TestInvalidPlainTarIsRejected(t *testing.T) {
	plain, compressed := plainTarOf(t, "file")
	compressed[len(compressed)-6]++
	cases := map[string][]byte{"no end marker": plain[:1024], "cut in a file": plain[:514], "checksum": compressed}
	for _, name := range []string{"../file", "/file", manifestName} {
		cases[name], _ = plainTarOf(t, name)
	}
	for name, in := range cases {
		if ConvertTar(io.Discard, bytes.NewReader(in)) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// interferingWriter creates a file whenever it is written to.
type interferingWriter struct {
	bytes.Buffer
	file string
}

func (w *interferingWriter) Write(p []byte) (int, error) {
	w.Buffer.Write(p)
	return len(p), os.WriteFile(w.file, nil, 0o600)
}

func TestArchiveOfAChangingTreeCannotBeRestored(t *testing.T) {
	trees := oneEmptyTree(t)
	for dir, want := range map[string]error{trees[0].Root.Name(): ErrChanged, t.TempDir(): nil} {
		out := &interferingWriter{file: filepath.Join(dir, "new")}
		err := WriteIfUnchanged(t.Context(), out, Manifest{}, trees)
		if _, damage := Verify(out); !errors.Is(err, want) || (damage == nil) != (want == nil) {
			t.Errorf("got %v, want %v; verification: %v", err, want, damage)
		}
	}
}
