package fetch

import (
	"bufio"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
	"github.com/xi2/xz"

	"muster/isolate/lib/magic"
)

// detectFormat returns the format of the content that r is about to read.
func detectFormat(r *bufio.Reader) magic.Format {
	head, _ := r.Peek(magic.HeadSize) // ignore the error: the next read returns it again
	return magic.Detect(head)
}

// zipMethods are the compression methods of zip members that archive/zip lacks (APPNOTE.TXT, 4.4.5).
var zipMethods = map[uint16]magic.Format{12: magic.Bzip2, 93: magic.Zstd, 95: magic.XZ}

// maxWindow is the maximum size in bytes of an xz dictionary or a zstd window, both of which are held in memory. Files
// compressed with xz -9 need 64 MB.
const maxWindow = 256 << 20

// decompress returns a reader of the decompressed content of r. If format is not a compression format, it returns r
// unchanged.
func (x *unpacker) decompress(format magic.Format, r io.Reader) (io.ReadCloser, error) {
	if format == magic.XZ || format == magic.Zstd {
		if err := x.reserveMemory(); err != nil {
			return nil, err
		}
	}
	switch format {
	case magic.Gzip:
		return gzip.NewReader(r)
	case magic.Bzip2:
		return io.NopCloser(bzip2.NewReader(r)), nil
	case magic.XZ:
		z, err := xz.NewReader(r, maxWindow)
		return xzReader{z}, explainXZ(err)
	case magic.Zstd:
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
