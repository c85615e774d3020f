//go:build linux

package archive

import (
	"bytes"
	"context"
	"errors"
	"os"
	"testing"
	"time"
)

func TestExtractSkipsHoles(t *testing.T) {
	const size, pieces = 4 << 40, 64 // the sparse map has several blocks
	from, to := t.TempDir(), t.TempDir()
	f, err := os.Create(from + "/a")
	check(t, err)
	for n := range int64(pieces + 1) {
		_, err = f.WriteAt([]byte{byte(n + 1)}, n*size/pieces)
		check(t, err)
	}
	check(t, errors.Join(f.Close(), os.WriteFile(from+"/b", nil, 0o600), os.Truncate(from+"/b", size),
		os.WriteFile(from+"/c", []byte("next"), 0o600)))
	var archive bytes.Buffer
	check(t, Write(t.Context(), &archive, Manifest{}, treeAt(t, from), &Progress{}))

	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	_, err = Extract(ctx, &archive, treeAt(t, to), &Progress{})
	check(t, err)
	f, err = os.Open(to + "/a")
	check(t, err)
	defer f.Close()
	for n := range int64(pieces + 1) {
		var got [1]byte
		if _, err := f.ReadAt(got[:], n*size/pieces); err != nil || got[0] != byte(n+1) {
			t.Fatalf("piece %d: got %v and error %v", n, got, err)
		}
	}
	if next, err := os.ReadFile(to + "/c"); err != nil || string(next) != "next" {
		t.Errorf("the file after the sparse ones has %q; error %v", next, err)
	}
}

func FuzzSparseMap(f *testing.F) {
	f.Add("2\n0\n10\n90\n10\n")
	f.Add("1\n90\n9223372036854775807\n")
	f.Fuzz(func(t *testing.T, text string) {
		extents, _ := parseSparseMap(append([]byte(text), make([]byte, -len(text)&(blockSize-1))...), 100)
		for _, x := range extents {
			if x.offset < 0 || x.length < 0 || uint64(x.offset+x.length) > 100 {
				t.Errorf("%+v is outside the file", x)
			}
		}
	})
}
