package tree

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestWriterStaysInsideItsTree(t *testing.T) {
	dir := t.TempDir()
	outside, inside := filepath.Join(dir, "outside"), filepath.Join(dir, "volume")
	err := errors.Join(os.WriteFile(outside, nil, 0o600), os.Mkdir(inside, 0o700),
		os.Symlink(dir, filepath.Join(inside, "up")), os.Symlink(outside, filepath.Join(inside, "link")))
	root, openErr := os.Open(inside)
	if err := errors.Join(err, openErr); err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	w := Writer{root}
	for _, path := range []string{"../outside", "./../outside", outside, "up/outside", "link"} {
		file := &Entry{Path: path, Mode: unix.S_IFREG | 0o777, UID: uint32(os.Getuid()), GID: uint32(os.Getgid())}
		if f, err := w.Open(path); err == nil {
			f.Close()
			t.Errorf("opened %q", path)
		}
		_, err := w.SetMetadata(file)
		t.Log(errors.Join(err, w.Create(&Entry{Path: "hard", Link: path}), w.Create(file), w.Remove(path)))
		if err := os.Symlink(outside, filepath.Join(inside, "link")); err != nil && !errors.Is(err, os.ErrExist) {
			t.Fatal(err)
		}
		if f, err := w.CreateFile(file); err == nil {
			t.Log(errors.Join(f.Chmod(0o777), f.Close()))
		}
		var st unix.Stat_t
		if err := unix.Lstat(outside, &st); err != nil || st.Mode&0o777 != 0o600 || st.Nlink != 1 {
			t.Fatalf("%q has changed a file outside the tree: %+v, %v", path, st, err)
		}
	}
}
