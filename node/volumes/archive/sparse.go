//go:build linux

package archive

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
)

const (
	blockSize  = 512     // of a tar archive
	maxMapSize = 1 << 20 // the limit of package tar for a sparse map
)

// entryReader is a tar.Reader that can skip the holes of a sparse file. Package tar hides the list of extents and
// returns holes as zeros, which takes minutes per terabyte.
type entryReader struct {
	*tar.Reader
	stream  *recorder
	size    int64    // of the current file
	extents []extent // of the current file; nil unless it is in the sparse format 1.0
}

func newEntryReader(in io.Reader) *entryReader {
	stream := &recorder{Reader: in}
	return &entryReader{Reader: tar.NewReader(stream), stream: stream}
}

func (r *entryReader) Next() (*tar.Header, error) {
	r.stream.on, r.stream.tail = true, r.stream.tail[:0]
	h, err := r.Reader.Next()
	if r.stream.on = false; err != nil {
		return nil, err
	}
	r.size, r.extents = h.Size, nil
	if h.PAXRecords[sparsePrefix+"major"] == "1" && h.PAXRecords[sparsePrefix+"minor"] == "0" {
		if r.extents, err = parseSparseMap(r.stream.tail, h.Size); err != nil {
			return nil, fmt.Errorf("%.200q has an invalid sparse map: %w", h.Name, err)
		}
	}
	return h, nil
}

// eachExtent calls read for each stored part of the current file. read must consume exactly that part.
func (r *entryReader) eachExtent(read func(extent, io.Reader) error) error {
	if r.extents == nil {
		return read(extent{0, r.size}, r.Reader)
	}
	var stored int64
	for _, x := range r.extents {
		if err := read(x, r.stream); err != nil {
			return err
		}
		stored += x.length
	}
	r.Reader = tar.NewReader(r.stream) // the old one would try to skip the content
	_, err := io.CopyN(io.Discard, r.stream, -stored&(blockSize-1))
	return err
}

// parseSparseMap parses the blocks after the last tar header in consumed, which ends at the end of a block.
func parseSparseMap(consumed []byte, size int64) ([]extent, error) {
	const magicOffset = 257
	start := len(consumed)
	for start >= blockSize && !bytes.HasPrefix(consumed[start-blockSize+magicOffset:], []byte("ustar")) {
		start -= blockSize
	}
	text := bytes.NewReader(consumed[start:])
	var count, end int64
	if _, err := fmt.Fscanf(text, "%d\n", &count); err != nil {
		return nil, err
	}
	extents := []extent{}
	for range count {
		var x extent
		if _, err := fmt.Fscanf(text, "%d\n%d\n", &x.offset, &x.length); err != nil {
			return nil, err
		}
		if x.offset < end || x.length < 0 || x.length > size-x.offset {
			return nil, errors.New("an extent is out of order or outside the file")
		}
		extents, end = append(extents, x), x.offset+x.length
	}
	return extents, nil
}

// recorder keeps the last bytes that were read while it was on, enough for a header and a sparse map.
type recorder struct {
	io.Reader
	on   bool
	tail []byte
}

func (r *recorder) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if r.on {
		r.tail = append(r.tail[max(0, len(r.tail)-2*maxMapSize):], p[:n]...)
	}
	return n, err
}
