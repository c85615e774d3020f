package image

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
)

func archiveOfHeaders(t *testing.T, headers ...tar.Header) *bytes.Buffer {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, h := range headers {
		if err := w.WriteHeader(&h); err != nil {
			t.Fatal(err)
		}
	}
	return &b
}

func TestHardLinksCannotChangeALowerLayer(t *testing.T) {
	isolatetest.NeedRoot(t)
	admitAll := func(*tar.Header) (bool, error) { return true, nil }
	for _, kind := range []byte{tar.TypeReg, tar.TypeSymlink, tar.TypeFifo} {
		lower, upper := t.TempDir(), t.TempDir()
		_, lowerErr := applyLayer(t.Context(), lower, nil, archiveOfHeaders(t, tar.Header{
			Name: "sh", Typeflag: kind, Linkname: "x", Mode: 0o2755, Uid: 5, ModTime: time.Unix(1000, 0),
			PAXRecords: map[string]string{"SCHILY.xattr.user.a": "b"},
		}), admitAll)
		describe := func(path string) [4]any {
			var st unix.Stat_t
			if err := unix.Lstat(path, &st); err != nil {
				t.Fatal(err)
			}
			xattrSize, _ := unix.Lgetxattr(path, "user.a", nil) // only regular files can have it
			return [4]any{st.Mode, st.Uid, st.Mtim, xattrSize}
		}
		want := describe(lower + "/sh")
		_, err := applyLayer(t.Context(), upper, []string{lower}, archiveOfHeaders(t,
			tar.Header{Name: "a", Typeflag: tar.TypeLink, Linkname: "sh"},
			tar.Header{Name: "b", Typeflag: tar.TypeLink, Linkname: "a", Mode: 0o4777, Uid: 7},
			tar.Header{Name: "c", Typeflag: tar.TypeLink, Linkname: "sh"},
		), admitAll)
		if err := errors.Join(lowerErr, err); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{lower + "/sh", upper + "/c"} {
			if got := describe(path); got != want {
				t.Errorf("type %c: %s has the attributes %v, want %v", kind, path, got, want)
			}
		}
	}
}

func TestCopyFromALowerLayerNeedsDiskSpace(t *testing.T) {
	lower := t.TempDir()
	if err := os.WriteFile(lower+"/f", []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
	link := archiveOfHeaders(t, tar.Header{Name: "a", Typeflag: tar.TypeLink, Linkname: "f"})
	_, err := applyLayer(t.Context(), t.TempDir(), []string{lower}, link, func(h *tar.Header) (bool, error) {
		if h.Size > 0 {
			return false, unix.ENOSPC
		}
		return true, nil
	})
	if !errors.Is(err, unix.ENOSPC) {
		t.Errorf("got %v, want %v", err, unix.ENOSPC)
	}
}
