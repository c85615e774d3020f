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
	"strings"
	"testing"

	"muster/isolate/lib/nesting"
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

// convert returns the backup that ConvertTar writes.
func convert(t *testing.T, in []byte) ([]byte, error) {
	out, err := os.Create(filepath.Join(t.TempDir(), "backup"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	length, err := ConvertTar(out, bytes.NewReader(in))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.NewSectionReader(out, 0, length))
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
		backup, err := convert(t, in)
		if err != nil || !IsPlainTar(in) || IsPlainTar(backup) {
			t.Fatalf("not recognized or converted: %v", err)
		}
		trees := oneEmptyTree(t)
		_, err = Extract(t.Context(), bytes.NewReader(backup), trees, &Progress{})
		if got, readErr := os.ReadFile(filepath.Join(trees[0].Root.Name(), "a/b/file")); err != nil || string(got) != "data" {
			t.Errorf("got %q, %v, %v", got, err, readErr)
		}
	}
}

func TestConvertedTarStatesTheBytesThatItsExtractionWrites(t *testing.T) {
	var plain bytes.Buffer
	w := tar.NewWriter(&plain)
	for name, content := range map[string][]byte{
		"small": []byte("data"), "zeros": make([]byte, 4<<20), "gap": append(make([]byte, 3*holeSize+10), 'x'),
	} {
		h := &tar.Header{Name: name, Mode: 0o600, Size: int64(len(content)), Uid: os.Getuid(), Gid: os.Getgid()}
		headerErr := w.WriteHeader(h)
		if _, err := w.Write(content); errors.Join(headerErr, err) != nil {
			t.Fatal(headerErr, err)
		}
	}
	closeErr := w.Close()
	backup, err := convert(t, plain.Bytes())
	if err := errors.Join(closeErr, err); err != nil {
		t.Fatal(err)
	}

	var progress Progress
	m, err := Extract(t.Context(), bytes.NewReader(backup), oneEmptyTree(t), &progress)
	if want := int64(4 + 11); err != nil || m.Volumes[0].Bytes != want || progress.Done.Load() != want {
		t.Errorf("stated %+v and wrote %d bytes (%v), want %d", m.Volumes, progress.Done.Load(), err, want)
	}
	if _, err := Verify(bytes.NewReader(backup[:manifestFrameSize])); err == nil {
		t.Error("a backup that ends after its manifest passes verification")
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
		if _, err := convert(t, in); err == nil {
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

func TestDeepPathIsRejectedByEveryReader(t *testing.T) {
	name := strings.Repeat("d/", nesting.MaxDepth) + "f"
	plain, _ := plainTarOf(t, name)
	_, convertErr := convert(t, plain)

	var backup bytes.Buffer
	if err := writeFrame(&backup, func(w *tar.Writer) error {
		if err := writeManifest(w, singleVolumeManifest(0)); err != nil {
			return err
		}
		return addEntries(w, func(add AddFunc) error { return add(&tar.Header{Typeflag: tar.TypeDir, Name: name}, nil) })
	}); err != nil {
		t.Fatal(err)
	}
	_, verifyErr := Verify(bytes.NewReader(backup.Bytes()))
	_, extractErr := Extract(t.Context(), &backup, oneEmptyTree(t), &Progress{})

	for reader, err := range map[string]error{"ConvertTar": convertErr, "Verify": verifyErr, "Extract": extractErr} {
		if !errors.Is(err, nesting.ErrTooDeep) {
			t.Errorf("%s: got %.300v, want %v", reader, err, nesting.ErrTooDeep)
		}
	}
}
