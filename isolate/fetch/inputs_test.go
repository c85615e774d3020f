package fetch

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io"
	"testing"

	"muster/isolate"
)

func TestInputsStayInTheirDirectories(t *testing.T) {
	archive := func(members ...*tar.Header) io.Reader {
		var b bytes.Buffer
		w := tar.NewWriter(&b)
		for _, h := range members {
			if err := w.WriteHeader(h); err != nil {
				t.Fatal(err)
			}
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		return &b
	}
	s := spec(t)
	s.Inputs = func(_ context.Context, unpack func(string, io.Reader) error) error {
		if err := unpack("inputs/0", archive(&tar.Header{Name: "part", Mode: 0o644})); err != nil {
			t.Error(err)
		}
		link := &tar.Header{Name: "link", Typeflag: tar.TypeSymlink, Linkname: "../0"}
		return unpack("inputs/1", archive(link, &tar.Header{Name: "link/part", Mode: 0o644}))
	}
	if err := newFetcher(t, 0).Prepare(t.Context(), s); !errors.Is(err, isolate.ErrStart) {
		t.Errorf("got %v for an archive that writes to another directory, want ErrStart", err)
	}
	want(t, s, "inputs/0/part", "")
}
