package fetch

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
	"github.com/xi2/xz"
)

// signatures lists the magic bytes that identify each format. Tar must be checked first, because a tar archive starts
// with a file name, which could look like another signature.
var signatures = []struct {
	offset        int
	magic, format string
}{
	{257, "ustar", "tar"}, {0, "PK\x03\x04", "zip"}, {0, "PK\x05\x06", "zip"},
	{0, "\x1f\x8b", "gzip"}, {0, "BZh", "bzip2"}, {0, "\xfd7zXZ\x00", "xz"}, {0, "\x28\xb5\x2f\xfd", "zstd"},
}

// detectFormat returns the format of the content that r is about to read, or "" if it has no known signature.
func detectFormat(r *bufio.Reader) string {
	head, _ := r.Peek(512) // ignore the error: the next read returns it again
	for _, s := range signatures {
		if len(head) > s.offset && bytes.HasPrefix(head[s.offset:], []byte(s.magic)) {
			return s.format
		}
	}
	return ""
}

// zipMethods are the compression methods of zip members that archive/zip lacks (APPNOTE.TXT, 4.4.5).
var zipMethods = map[uint16]string{12: "bzip2", 93: "zstd", 95: "xz"}

// maxWindow is the maximum size in bytes of an xz dictionary or a zstd window, both of which are held in memory. Files
// compressed with xz -9 need 64 MB.
const maxWindow = 256 << 20

// decompress returns a reader of the decompressed content of r. If format is not a compression format, it returns r
// unchanged.
func (x *unpacker) decompress(format string, r io.Reader) (io.ReadCloser, error) {
	if format == "xz" || format == "zstd" {
		if err := x.reserveMemory(); err != nil {
			return nil, err
		}
	}
	switch format {
	case "gzip":
		return gzip.NewReader(r)
	case "bzip2":
		return io.NopCloser(bzip2.NewReader(r)), nil
	case "xz":
		z, err := xz.NewReader(r, maxWindow)
		return xzReader{z}, explainXZ(err)
	case "zstd":
		z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
		if err != nil {
			return nil, err
		}
		return z.IOReadCloser(), nil
	}
	return io.NopCloser(r), nil
}

// xzReader wraps the xz decompressor to report the size limit when a dictionary is too large.
type xzReader struct{ z *xz.Reader }

func (r xzReader) Read(b []byte) (int, error) {
	n, err := r.z.Read(b)
	return n, explainXZ(err)
}

func (xzReader) Close() error { return nil }

func explainXZ(err error) error {
	if errors.Is(err, xz.ErrMemlimit) {
		return fmt.Errorf("%w of %d MB", err, maxWindow>>20)
	}
	return err
}

// failedReader returns an error from every Read.
type failedReader struct{ err error }

func (r failedReader) Read([]byte) (int, error) { return 0, r.err }
func (failedReader) Close() error               { return nil }
