package archive

import (
	"archive/tar"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"path"
	"time"

	"github.com/klauspost/compress/zstd"
)

// AddFunc adds an entry to an archive. Names and the targets of hard links are relative to the volume, whose own
// directory is ".". content is read only for a regular file.
type AddFunc func(h *tar.Header, content io.Reader) error

// WriteEntries writes a backup of one volume on any operating system. size is the expected disk usage in bytes, or 0.
// If entries fails, the archive lacks its checksum and cannot be restored.
func WriteEntries(out io.Writer, size int64, entries func(AddFunc) error) error {
	const directory = "volume"
	compressed, err := zstd.NewWriter(out, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return err
	}
	w := tar.NewWriter(compressed)
	lineage := fmt.Sprintf("1%015x", rand.Uint64()>>4) // as in package history, which needs Linux
	v := Volume{Path: directory, Directory: directory, Bytes: size, Lineage: lineage}
	m := Manifest{Format: 1, Time: time.Now(), Volumes: []Volume{v}}
	if err := writeManifest(w, m); err != nil {
		return err
	}
	err = entries(func(original *tar.Header, content io.Reader) error {
		h := *original
		h.Format, h.Name = tar.FormatPAX, path.Join(directory, h.Name)
		if h.Typeflag == tar.TypeLink {
			h.Linkname = path.Join(directory, h.Linkname)
		}
		if err := w.WriteHeader(&h); err != nil || h.Typeflag != tar.TypeReg {
			return err
		}
		_, err := io.CopyN(w, content, h.Size)
		return err
	})
	if err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	return compressed.Close()
}

func writeManifest(w *tar.Writer, m Manifest) error {
	text, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	h := &tar.Header{Name: manifestName, Mode: 0o644, Size: int64(len(text)), ModTime: m.Time}
	if err := w.WriteHeader(h); err != nil {
		return err
	}
	_, err = w.Write(text)
	return err
}
