package format

import (
	"bufio"
	"errors"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"muster/isolate/lib/magic"
)

// Decompress detects a layer's compression from its first bytes and returns the decompressed stream.
func Decompress(r io.Reader) (io.ReadCloser, error) { return DecompressWithin(r, MaxWindow) }

// Limits for the window of a zstd stream, in bytes. The decoder allocates the window that the stream declares.
const (
	CommonWindow = 32 << 20
	MaxWindow    = 512 << 20
)

// ExceedsWindow reports whether a read has failed because the stream needs a larger window.
func ExceedsWindow(err error) bool {
	return errors.Is(err, zstd.ErrWindowSizeExceeded) || errors.Is(err, zstd.ErrDecoderSizeExceeded)
}

// DecompressWithin is Decompress with a limit for the window.
func DecompressWithin(r io.Reader, window uint64) (io.ReadCloser, error) {
	b := bufio.NewReaderSize(r, 1<<16)
	head, err := b.Peek(magic.HeadSize)
	if err != nil && err != io.EOF {
		return nil, err
	}
	switch magic.Detect(head) {
	case magic.Gzip:
		return gzip.NewReader(b)
	case magic.Zstd:
		z, err := zstd.NewReader(b, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(window))
		if err != nil {
			return nil, err
		}
		return z.IOReadCloser(), nil
	}
	return io.NopCloser(b), nil
}
