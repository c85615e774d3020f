package release

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"golang.org/x/mod/semver"
)

// Files below the top directory of a tarball.
const (
	ManifestFile = "release.json"
	BinaryFile   = "bin/muster"
)

// Manifest describes the binary in a tarball.
type Manifest struct {
	Version      string `json:"version"`      // as `muster version` prints it
	Architecture string `json:"architecture"` // GOARCH
	Operations   int    `json:"operations"`   // the newest kind of replicated-state operation that it can apply
}

var architecturePattern = regexp.MustCompile(`^[a-z0-9]{1,16}$`)

// Validate checks the syntax of m.
func (m Manifest) Validate() error {
	if !semver.IsValid("v"+m.Version) || len(m.Version) > 128 {
		return fmt.Errorf("version %.128q is not a semantic version, such as 1.2.0", m.Version)
	}
	if !architecturePattern.MatchString(m.Architecture) {
		return fmt.Errorf("architecture %.32q is not a name such as amd64", m.Architecture)
	}
	return nil
}

// IsNewer reports whether version a is a later release than b. Builds of the same release have no order.
func IsNewer(a, b string) bool { return semver.Compare("v"+a, "v"+b) > 0 }

// Inspect checks that a tarball has a binary, and returns its manifest.
func Inspect(tarball io.ReadSeeker) (m Manifest, err error) {
	r, err := OpenFile(tarball, ManifestFile)
	if errors.Is(err, fs.ErrNotExist) {
		return m, fmt.Errorf("%w: use a Linux tarball of a muster release", err)
	} else if err != nil {
		return m, err
	}
	if err := json.NewDecoder(io.LimitReader(r, 1<<20)).Decode(&m); err != nil {
		return m, fmt.Errorf("%s: %w", ManifestFile, err)
	}
	if _, err := tarball.Seek(0, io.SeekStart); err != nil {
		return m, err
	}
	if _, err := OpenFile(tarball, BinaryFile); err != nil {
		return m, err
	}
	return m, m.Validate()
}

// OpenFile returns the content of a regular file below the top directory of a tarball.
func OpenFile(tarball io.Reader, name string) (io.Reader, error) {
	uncompressed, err := gzip.NewReader(tarball)
	if err != nil {
		return nil, fmt.Errorf("not a release tarball (.tar.gz): %w", err)
	}
	for files := tar.NewReader(uncompressed); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil, fmt.Errorf("%s in the tarball: %w", name, fs.ErrNotExist)
		} else if err != nil {
			return nil, fmt.Errorf("read the tarball: %w", err)
		}
		if _, below, _ := strings.Cut(path.Clean(h.Name), "/"); below == name && h.Typeflag == tar.TypeReg {
			return files, nil
		}
	}
}
