//go:build linux

package archive

import (
	"archive/tar"
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"muster/node/volumes/tree"
)

// largeXattr has an attribute that is never written, so that its size does not depend on the file system.
var largeXattr = map[string]string{xattrPrefix + "security.selinux": strings.Repeat("x", 900<<10)}

func TestExtractLimitsMemoryForDirectories(t *testing.T) {
	to := &target{Tree: treeAt(t, t.TempDir())[0]}
	x := &extractor{targets: map[string]*target{"data": to}}
	for range 100 {
		check(t, x.extract(t.Context(), &tar.Header{
			Name: "data/d", Typeflag: tar.TypeDir, Mode: 0o700, Uid: os.Getuid(), Gid: os.Getgid(), PAXRecords: largeXattr,
		}))
	}
	if n := len(to.directories); n > 20 {
		t.Errorf("%d directories of 900 KiB each are in memory", n)
	}
}

func TestExtractKeepsDirectoryTimesAcrossFlushes(t *testing.T) {
	dir, modified := t.TempDir(), time.Unix(0, 0)
	headers := []tar.Header{{Name: "data/p", Typeflag: tar.TypeDir}}
	for c := 'a'; c <= 'z'; c++ {
		name := "data/p/" + string(c)
		headers = append(headers,
			tar.Header{Name: name, Typeflag: tar.TypeDir, PAXRecords: largeXattr}, tar.Header{Name: name + "/file"})
	}
	trees, plain := treeAt(t, dir), tarOf(t, append(headers, tar.Header{Name: "data/last"})...)
	_, err := Extract(t.Context(), bytes.NewReader(zstd.EncodeTo(nil, plain)), trees, &Progress{})
	check(t, err)
	check(t, tree.Walk(t.Context(), trees[0].Root, func(e *tree.WalkEntry) error {
		if e.Modified.Sec != modified.Unix() {
			t.Errorf("%s has lost its modification time", filepath.Join(dir, e.Path))
		}
		return nil
	}))
}
