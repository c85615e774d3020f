package sandbox

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"muster/node/agent/limitation"
)

// Creating a sandbox a second time must not follow symbolic links, because the task may have modified the sandbox since
// its first start.
func TestRecreatingSandboxDoesNotFollowLinks(t *testing.T) {
	s := New(t.TempDir(), nil, limitation.DiskRules{}, slog.New(slog.DiscardHandler))
	outside := filepath.Join(t.TempDir(), "outside")
	dir := s.StandalonePath("c")
	if err := s.makeOutermost(dir, "", 0); err != nil {
		t.Fatal(err)
	}
	stdout := filepath.Join(dir, "stdout")
	if err := errors.Join(os.Remove(stdout), os.Symlink(outside, stdout)); err != nil {
		t.Fatal(err)
	}
	if err := s.makeOutermost(dir, "", 0); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Lstat(outside); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("a symlink out of the sandbox was followed: %v", err)
	}
}
