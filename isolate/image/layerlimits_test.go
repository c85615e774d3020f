package image

import (
	"archive/tar"
	"errors"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
	"muster/isolate/lib/nesting"
)

func admitEveryEntry(*tar.Header) (bool, error) { return true, nil }

func TestEntrySizeCannotOverflowTheSpaceCheck(t *testing.T) {
	admit := spaceFilter(t.Context(), open(t, Config{}).makeRoom)
	_, err := admit(&tar.Header{Typeflag: tar.TypeReg, Size: math.MaxInt64})
	if !errors.Is(err, unix.ENOSPC) {
		t.Errorf("got %v, want %v", err, unix.ENOSPC)
	}
}

func TestEntryCountsItsImplicitParentsButNoFalseSize(t *testing.T) {
	isolatetest.NeedRoot(t)
	admitted := 0
	size, err := applyLayer(t.Context(), t.TempDir(), nil, archiveOfHeaders(t,
		tar.Header{Name: "a/b/c/d", Typeflag: tar.TypeDir, Size: math.MaxInt64}, tar.Header{Name: "a/b/e/f"},
	), func(*tar.Header) (bool, error) { admitted++; return true, nil })
	if err != nil || admitted != 6 || size != 0 {
		t.Errorf("got %d entries, %d bytes, %v, want 6 entries and 0 bytes", admitted, size, err)
	}
}

func TestEntryPathDoesNotFollowTheHostsSymlinks(t *testing.T) {
	isolatetest.NeedRoot(t)
	host, root := t.TempDir(), t.TempDir()
	if err := errors.Join(os.MkdirAll(host+"/private/dir", 0o700), os.Symlink("private", host+"/link")); err != nil {
		t.Fatal(err)
	}
	_, err := applyLayer(t.Context(), root, nil, archiveOfHeaders(t,
		tar.Header{Name: "a", Typeflag: tar.TypeSymlink, Linkname: "b"},
		tar.Header{Name: "b", Typeflag: tar.TypeSymlink, Linkname: host},
		tar.Header{Name: "a/link/dir/f"},
	), admitEveryEntry)
	if got, _ := os.ReadDir(root + host); err != nil || len(got) != 1 || got[0].Name() != "link" {
		t.Errorf("got %v, %v, want the directory link", got, err)
	}
}

func TestEntryHeadersDoNotStayInMemory(t *testing.T) {
	isolatetest.NeedRoot(t)
	dir := tar.Header{Name: "é", Uname: "é", Typeflag: tar.TypeDir,
		PAXRecords: map[string]string{"comment": strings.Repeat("x", 1e6), "SCHILY.xattr.user.a": "b"}}
	var heap []int64
	_, err := applyLayer(t.Context(), t.TempDir(), nil, archiveOfHeaders(t, slices.Repeat([]tar.Header{dir}, 40)...),
		func(*tar.Header) (bool, error) {
			var m runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&m)
			heap = append(heap, int64(m.HeapAlloc))
			return true, nil
		})
	if err != nil {
		t.Fatal(err)
	}
	if growth := heap[len(heap)-1] - heap[0]; growth > 20e6 {
		t.Errorf("40 headers hold %d bytes", growth)
	}
}

func TestEntryWithOverlongPathIsRejectedEarly(t *testing.T) {
	long := strings.Repeat("x", 2*unix.PathMax)
	for _, h := range []tar.Header{{Name: whiteoutPrefix + long}, {Name: "a", Typeflag: tar.TypeLink, Linkname: long}} {
		_, err := applyLayer(t.Context(), t.TempDir(), nil, archiveOfHeaders(t, h),
			func(*tar.Header) (bool, error) { return false, nil })
		if !errors.Is(err, unix.ENAMETOOLONG) {
			t.Errorf("type %c: got %v, want %v", h.Typeflag, err, unix.ENAMETOOLONG)
		}
	}
}

func TestOnlyLargeLayersFailWhenPathsFillTheMemory_Long(t *testing.T) {
	isolatetest.NeedRoot(t)
	const otherLayers = 1 << 60
	totalPathMemory.Add(otherLayers)
	defer totalPathMemory.Add(-otherLayers)
	long := tar.Header{Name: whiteoutPrefix + strings.Repeat("x", 4000)}
	for want, headers := range map[error][]tar.Header{
		nil: {{Name: "a"}}, errTooManyPaths: slices.Repeat([]tar.Header{long}, 5000),
	} {
		_, err := applyLayer(t.Context(), t.TempDir(), nil, archiveOfHeaders(t, headers...), admitEveryEntry)
		if !errors.Is(err, want) {
			t.Errorf("%d entries: got %.200v, want %v", len(headers), err, want)
		}
	}
	if left := totalPathMemory.Load() - otherLayers; left >= smallLayerMemory {
		t.Errorf("%d bytes were not released", left)
	}
}

func TestEntryWithDeepPathIsRejected(t *testing.T) {
	deep := tar.Header{Name: strings.Repeat("d/", nesting.MaxDepth) + "f"}
	_, err := applyLayer(t.Context(), t.TempDir(), nil, archiveOfHeaders(t, deep), admitEveryEntry)
	if !errors.Is(err, nesting.ErrTooDeep) {
		t.Errorf("got %v, want %v", err, nesting.ErrTooDeep)
	}
}
