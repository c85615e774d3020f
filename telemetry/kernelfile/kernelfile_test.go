package kernelfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadReturnsTheWholeFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if _, err := Read(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("reading a missing file: got %v, want ErrNotExist", err)
	}
	for _, size := range []int{0, 1, minPartialRead, bufferSize, 3*bufferSize + 1} {
		want := strings.Repeat("x", size)
		if err := os.WriteFile(path, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := Read(path); err != nil || got != want {
			t.Errorf("got %d bytes and the error %v, want %d bytes", len(got), err, size)
		}
	}
}
