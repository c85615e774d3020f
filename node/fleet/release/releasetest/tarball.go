package releasetest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"runtime"
	"testing/fstest"

	"muster/node/fleet/release"
	"muster/offers/registry"
)

// Tarball returns a release for this machine's architecture that claims the given version.
func Tarball(version string, binary []byte) ([]byte, error) {
	return pack(version, binary, registry.NewestKind())
}

// TarballOfPreviousFormat is like Tarball, for a release that lacks the current format.
func TarballOfPreviousFormat(version string, binary []byte) ([]byte, error) {
	return pack(version, binary, registry.PreviousKind())
}

func pack(version string, binary []byte, kind int) ([]byte, error) {
	m := release.Manifest{Version: version, Architecture: runtime.GOARCH, Operations: kind}
	manifest, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	return Archive(fstest.MapFS{
		"muster/" + release.ManifestFile: {Data: manifest, Mode: 0o644},
		"muster/" + release.BinaryFile:   {Data: binary, Mode: 0o755},
	})
}

// Archive returns files as a compressed tarball.
func Archive(files fstest.MapFS) ([]byte, error) {
	var out bytes.Buffer
	compressed, err := gzip.NewWriterLevel(&out, gzip.BestSpeed)
	if err != nil {
		return nil, err
	}
	w := tar.NewWriter(compressed)
	err = errors.Join(w.AddFS(files), w.Close(), compressed.Close())
	return out.Bytes(), err
}
