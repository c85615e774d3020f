package archive

import (
	"archive/tar"
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"strings"

	"muster/isolate/lib/magic"
)

// endMarkerSize is the size of the two empty blocks that end a tar archive.
const endMarkerSize = 2 * 512

// IsPlainTar reports whether a file begins like a tar or tar.gz file, as opposed to a backup. It needs magic.HeadSize
// bytes.
func IsPlainTar(head []byte) bool {
	format := magic.Detect(head)
	return format == magic.Tar || format == magic.Gzip
}

// ConvertTar writes a backup of one volume with the files of a tar or tar.gz file.
func ConvertTar(out io.Writer, in io.Reader) error {
	buffered := bufio.NewReader(in)
	plain := &io.LimitedReader{R: buffered, N: math.MaxInt64} // counts the bytes
	head, err := buffered.Peek(magic.HeadSize)
	if magic.Detect(head) == magic.Gzip {
		plain.R, err = gzip.NewReader(buffered)
	}
	if err != nil {
		return err
	}
	return WriteEntries(out, 0, func(add AddFunc) error {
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
			if err := c.convert(h, entries); err != nil {
				return fmt.Errorf("%.200q: %w", h.Name, err)
			}
		}
	})
}

type tarConverter struct {
	add         AddFunc
	directories map[string]bool // those that have been added
}

func (c tarConverter) convert(h *tar.Header, content io.Reader) error {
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
