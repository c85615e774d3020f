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
)

// TarHeadSize is the number of bytes that IsPlainTar needs.
const TarHeadSize = 512

var gzipMagic = []byte{0x1f, 0x8b}

// IsPlainTar reports whether a file begins like a tar or tar.gz file, as opposed to a backup.
func IsPlainTar(head []byte) bool {
	const magicOffset, zstdMagic = 257, "\x28\xb5\x2f\xfd"
	return bytes.HasPrefix(head, gzipMagic) || !bytes.HasPrefix(head, []byte(zstdMagic)) &&
		bytes.HasPrefix(head[min(magicOffset, len(head)):], []byte("ustar"))
}

// ConvertTar writes a backup of one volume with the files of a tar or tar.gz file.
func ConvertTar(out io.Writer, in io.Reader) error {
	buffered := bufio.NewReader(in)
	plain := &io.LimitedReader{R: buffered, N: math.MaxInt64} // counts the bytes
	head, err := buffered.Peek(len(gzipMagic))
	if bytes.Equal(head, gzipMagic) {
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
			case err == io.EOF && before-plain.N < 2*TarHeadSize: // package tar accepts a missing end marker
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
