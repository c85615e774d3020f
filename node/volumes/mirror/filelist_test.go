package mirror

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// FuzzFileList wraps its input in valid frames, because the checksums would reject nearly everything else.
func FuzzFileList(f *testing.F) {
	dir := f.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a"), []byte("data"), 0o600); err != nil {
		f.Fatal(err)
	}
	root, err := os.Open(dir)
	if err != nil {
		f.Fatal(err)
	}
	defer root.Close()

	for _, size := range []int64{4, 0, -1 << 40, 1 << 62} {
		f.Add(appendNumbers(appendTexts(nil, "a"), size, 1), appendNumbers(nil, size, 1))
	}
	f.Fuzz(func(t *testing.T, entry, chunk []byte) {
		var encoded bytes.Buffer
		w := newFrameWriter(&encoded)
		err := errors.Join(w.sendJSON(headerFrame, Digests{}), w.write(makeFrame, entry), w.write(writeFrame, chunk),
			w.write(endFrame, nil), w.sendJSON(commitFrame, nil))
		if err != nil {
			t.Fatal(err)
		}
		list, err := OpenFileList(&encoded)
		if err != nil {
			return
		}
		if err := (&Replica{Root: root}).WriteFileList(t.Context(), io.Discard, list, nil); !errors.Is(err, ErrMismatch) {
			t.Errorf("got %v for a list that does not add up", err)
		}
	})
}
