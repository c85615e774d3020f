package tree

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestShortcutGetsOnlyRegularFilesWithOneName(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	err := errors.Join(os.Mkdir(at("d"), 0o700), os.WriteFile(at("d/handled"), []byte("12345"), 0o600),
		os.WriteFile(at("declined"), []byte("12"), 0o600), os.WriteFile(at("first"), []byte("123"), 0o600),
		os.Link(at("first"), at("second")), os.Symlink("declined", at("symlink")))
	root, openErr := os.Open(dir)
	if err := errors.Join(err, openErr); err != nil {
		t.Fatal(err)
	}
	defer root.Close()

	var offered, visited []string
	err = WalkWithShortcut(t.Context(), root, func(f *WalkEntry) (bool, error) {
		offered = append(offered, f.Path)
		return f.Path == "d/handled", nil
	}, func(f *WalkEntry) error {
		visited = append(visited, f.Path)
		return nil
	})
	if err != nil || !slices.Equal(offered, []string{"d/handled", "declined"}) ||
		!slices.Equal(visited, []string{Root, "d", "declined", "first", "second", "symlink"}) {
		t.Errorf("offered %q and visited %q (%v)", offered, visited, err)
	}
	if bytes, err := Usage(t.Context(), root); err != nil || bytes != 10 {
		t.Errorf("Usage() = %d, %v; want 10", bytes, err)
	}
}
