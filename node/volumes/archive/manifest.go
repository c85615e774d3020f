package archive

import (
	"archive/tar"
	"encoding/json"
	"fmt"
	"io"
	"time"
)

const (
	manifestName    = "muster-backup.json"
	maxManifestSize = 1 << 20
)

// Manifest describes a backup.
type Manifest struct {
	Format  int       `json:"format"` // always 1
	Service string    `json:"service"`
	Index   int       `json:"index"`
	Time    time.Time `json:"time"` // the archive holds the volumes as they were at this time
	Volumes []Volume  `json:"volumes"`
}

// Volume is one volume in a backup.
type Volume struct {
	Path      string `json:"path"`              // the volume's containerPath
	Directory string `json:"directory"`         // its directory in the archive
	Bytes     int64  `json:"bytes"`             // disk usage
	Lineage   string `json:"lineage,omitempty"` // "" in a backup from before lineages

	Part // zero for the volumes of the manifest's own service and index
}

// VolumeFor returns the volume that Extract writes to the tree with the given path, or the zero value.
func (m Manifest) VolumeFor(path string) Volume {
	for _, v := range m.Volumes {
		if v.Path == path || len(m.Volumes) == 1 {
			return v
		}
	}
	return Volume{}
}

// HeadSize is the number of bytes from which ReadManifest can read a backup's manifest. It covers the largest block of
// zstd, even if that is encrypted.
const HeadSize = 200 << 10

// ReadManifest reads the beginning of a backup.
func ReadManifest(in io.Reader) (Manifest, error) {
	plain, err := decompress(io.LimitReader(in, 2*maxManifestSize))
	if err != nil {
		return Manifest{}, err
	}
	defer plain.Close()
	m, err := readManifest(tar.NewReader(damageReader{plain}))
	if err != nil {
		err = fmt.Errorf("not a backup of a muster volume: %w", err)
	}
	return m, err
}

func readManifest(entries *tar.Reader) (m Manifest, err error) {
	h, err := entries.Next()
	if err != nil {
		return m, err
	}
	if h.Name != manifestName {
		return m, fmt.Errorf("it does not start with %s", manifestName)
	}
	if err = json.NewDecoder(io.LimitReader(entries, maxManifestSize)).Decode(&m); err == nil && m.Format != 1 {
		err = fmt.Errorf("format %d is not supported", m.Format)
	}
	return m, err
}
