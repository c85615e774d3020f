package archive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"strings"

	"github.com/klauspost/compress/zstd"

	"muster/isolate/lib/magic"
	"muster/isolate/lib/nesting"
)

// endMarkerSize is the size of the two empty blocks that end a tar archive.
const endMarkerSize = 2 * 512

// IsPlainTar reports whether a file begins like a tar or tar.gz file, as opposed to a backup. It needs magic.HeadSize
// bytes.
func IsPlainTar(head []byte) bool {
	format := magic.Detect(head)
	return format == magic.Tar || format == magic.Gzip
}

// manifestFrameSize is the padded size of the zstd frame with a converted file's manifest.
const manifestFrameSize = 1 << 10

// ConvertTar writes a backup of one volume with the files of a tar or tar.gz file, and returns its length.
//
// The manifest states the size of the files, so that a node can reject them before it extracts any. That size is known
// only at the end, so the manifest has a frame of its own, which is written last.
func ConvertTar(out io.WriterAt, in io.Reader) (length int64, err error) {
	var usage usageCounter
	body := io.NewOffsetWriter(out, manifestFrameSize)
	if err := writeFrame(body, func(w *tar.Writer) error {
		return addEntries(w, func(add AddFunc) error { return readPlainTar(in, add, &usage) })
	}); err != nil {
		return 0, err
	}

	var head bytes.Buffer
	if err := writeFrame(&head, func(w *tar.Writer) error {
		if err := writeManifest(w, singleVolumeManifest(usage.total)); err != nil {
			return err
		}
		return w.Flush()
	}, zstd.WithEncoderPadding(manifestFrameSize)); err != nil {
		return 0, err
	}
	if head.Len() != manifestFrameSize {
		return 0, fmt.Errorf("the manifest has %d bytes instead of %d", head.Len(), manifestFrameSize)
	}
	if _, err := out.WriteAt(head.Bytes(), 0); err != nil {
		return 0, err
	}
	bodyLength, err := body.Seek(0, io.SeekCurrent)
	return manifestFrameSize + bodyLength, err
}

func readPlainTar(in io.Reader, add AddFunc, usage *usageCounter) error {
	buffered := bufio.NewReader(in)
	plain := &io.LimitedReader{R: buffered, N: math.MaxInt64} // counts the bytes
	head, err := buffered.Peek(magic.HeadSize)
	if magic.Detect(head) == magic.Gzip {
		plain.R, err = gzip.NewReader(buffered)
	}
	if err != nil {
		return err
	}

	entries, c := tar.NewReader(plain), tarConverter{add, map[string]bool{}}
	for {
		before := plain.N
		h, err := entries.Next()
		switch {
		case err == io.EOF && before-plain.N < endMarkerSize: // package tar accepts a missing end marker
			return io.ErrUnexpectedEOF
		case err == io.EOF:
			_, err = io.Copy(io.Discard, plain) // verifies gzip's checksum
			return err
		case err != nil:
			return err
		}
		if err := c.convert(h, io.TeeReader(entries, usage)); err != nil {
			return fmt.Errorf("%.200q: %w", h.Name, err)
		}
		usage.finishBlock()
	}
}

const holeSize = 4 << 10 // blocks of zeros of this size become holes

// usageCounter counts the bytes that Extract would write. Call finishBlock at the end of each file.
type usageCounter struct {
	total   int64
	length  int  // of the current block
	hasData bool // the current block has a byte that is not zero
}

func (u *usageCounter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		part := rest[:min(len(rest), holeSize-u.length)]
		rest = rest[len(part):]
		u.length += len(part)
		u.hasData = u.hasData || bytes.Count(part, []byte{0}) < len(part)
		if u.length == holeSize {
			u.finishBlock()
		}
	}
	return len(p), nil
}

func (u *usageCounter) finishBlock() {
	if u.hasData {
		u.total += int64(u.length)
	}
	*u = usageCounter{total: u.total}
}

type tarConverter struct {
	add         AddFunc
	directories map[string]bool // those that have been added
}

func (c tarConverter) convert(h *tar.Header, content io.Reader) error {
	if err := nesting.CheckPath(h.Name); err != nil {
		return err
	}
	switch h.Name = path.Clean(h.Name); {
	case h.Typeflag == tar.TypeXGlobalHeader:
		return nil
	case path.IsAbs(h.Name) || strings.HasPrefix(h.Name+"/", "../"):
		return errors.New("the path is outside the volume")
	case h.Name == manifestName && len(c.directories) == 0:
		return errors.New("this is a decompressed backup: compress it with zstd again")
	case h.Typeflag == tar.TypeGNUSparse:
		h.Typeflag = tar.TypeReg
	}
	if parent := path.Dir(h.Name); h.Name != "." && !c.directories[parent] {
		implied := &tar.Header{Typeflag: tar.TypeDir, Name: parent, Mode: 0o755, Uid: h.Uid, Gid: h.Gid, ModTime: h.ModTime}
		if err := c.convert(implied, nil); err != nil {
			return err
		}
	}
	if h.Typeflag == tar.TypeDir {
		c.directories[h.Name] = true
	}
	return c.add(h, content)
}
