package format

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"muster/isolate/lib/nesting"
)

func TestDeepPathIsNotExtracted(t *testing.T) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	if err := w.WriteHeader(&tar.Header{Name: strings.Repeat("d/", nesting.MaxDepth) + "f"}); err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	if err := os.WriteFile("image.tar", archive.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := extractFiles("image.tar", "files"); !errors.Is(err, nesting.ErrTooDeep) {
		t.Errorf("got %v, want %v", err, nesting.ErrTooDeep)
	}
}
