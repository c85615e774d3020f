package filecopy

import (
	"archive/tar"
	"bytes"
	"errors"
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
	if err := Unpack(&archive, t.TempDir(), Contents, false); !errors.Is(err, nesting.ErrTooDeep) {
		t.Errorf("got %v, want %v", err, nesting.ErrTooDeep)
	}
}
