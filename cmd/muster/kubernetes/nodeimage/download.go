package nodeimage

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// A Downloader fetches upstream release binaries. All fields are required.
type Downloader struct {
	Client   *http.Client
	CacheDir string
	Started  func(url string) // called before each download
}

// CacheName returns the name of a version's directory in the cache. It includes a hash, because another release of
// muster may combine the same Kubernetes with other dependencies.
func CacheName(version string) string {
	key := sha256.Sum256(fmt.Append(nil, releaseArtifacts(version, runtime.GOARCH)))
	return fmt.Sprintf("%s-%x", version, key[:4])
}

// Download returns a directory with the release binaries for a version that ParseVersion has returned. It downloads and
// verifies those that are not cached. Concurrent processes may share the cache.
func (d Downloader) Download(ctx context.Context, version string) (dir string, err error) {
	dir = filepath.Join(d.CacheDir, CacheName(version))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	for _, a := range releaseArtifacts(version, runtime.GOARCH) {
		if len(missingBinaries(dir, a.binaries)) == 0 {
			continue
		}
		d.Started(a.baseURL + a.file)
		if err := d.installArtifact(ctx, a, dir); err != nil {
			return "", fmt.Errorf("download %s: %w", a.file, err)
		}
	}
	return dir, nil
}

// installArtifact downloads an artifact, and moves its binaries into dir once its checksum has been verified.
func (d Downloader) installArtifact(ctx context.Context, a artifact, dir string) (err error) {
	want, err := d.fetchChecksum(ctx, a)
	if err != nil {
		return err
	}
	body, err := d.get(ctx, a.baseURL+a.file)
	if err != nil {
		return err
	}
	defer body.Close()
	staging, err := os.MkdirTemp(dir, "partial-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(staging)) }()
	file, hash := filepath.Join(staging, a.file), sha256.New()
	if err := writeExecutable(file, io.TeeReader(body, hash)); err != nil {
		return err
	}
	if got := hex.EncodeToString(hash.Sum(nil)); got != want {
		return fmt.Errorf("its SHA-256 checksum is %s, but %s lists %s", got, a.checksums, want)
	}
	if embedded, ok := embeddedChecksum(a.baseURL + a.file); ok && embedded != want {
		return fmt.Errorf("its SHA-256 checksum is %s, but muster expects %s: the release has been replaced", want, embedded)
	}
	if !strings.HasSuffix(a.file, "gz") {
		return os.Rename(file, filepath.Join(dir, a.binaries[0]))
	}
	if err := extractBinaries(file, a.binaries, staging); err != nil {
		return err
	}
	if missing := missingBinaries(staging, a.binaries); len(missing) > 0 {
		return fmt.Errorf("the archive lacks %s", strings.Join(missing, ", "))
	}
	for _, binary := range a.binaries {
		err = errors.Join(err, os.Rename(filepath.Join(staging, binary), filepath.Join(dir, binary)))
	}
	return err
}

func (d Downloader) get(ctx context.Context, url string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := d.Client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, errors.Join(fmt.Errorf("GET %s: %s", url, response.Status), response.Body.Close())
	}
	return response.Body, nil
}

func (d Downloader) fetchChecksum(ctx context.Context, a artifact) (string, error) {
	body, err := d.get(ctx, a.baseURL+a.checksums)
	if err != nil {
		return "", err
	}
	defer body.Close()
	text, err := io.ReadAll(io.LimitReader(body, 1<<20))
	if err != nil {
		return "", err
	}
	sum, ok := findChecksum(string(text), a.file)
	if !ok {
		return "", fmt.Errorf("%s%s has no checksum for it", a.baseURL, a.checksums)
	}
	return sum, nil
}

// findChecksum finds a file's checksum in the output of sha256sum, which may be wrapped in a PGP signature. It also
// accepts a checksum without a file name, as Kubernetes publishes it.
func findChecksum(text, file string) (sum string, ok bool) {
	for line := range strings.Lines(text) {
		digits, name, named := strings.Cut(strings.TrimSpace(line), " ")
		raw, err := hex.DecodeString(digits)
		if err == nil && len(raw) == sha256.Size && (!named || path.Base(strings.TrimLeft(name, " *")) == file) {
			return hex.EncodeToString(raw), true
		}
	}
	return "", false
}

// extractBinaries extracts the given binaries into dir, from any directory of a gzipped tar archive.
func extractBinaries(file string, binaries []string, dir string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	plain, err := gzip.NewReader(f)
	if err != nil {
		return err
	}
	for archive := tar.NewReader(plain); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if name := path.Base(header.Name); header.Typeflag == tar.TypeReg && slices.Contains(binaries, name) {
			if err := writeExecutable(filepath.Join(dir, name), archive); err != nil {
				return err
			}
		}
	}
}

func writeExecutable(file string, content io.Reader) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o755)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Sync(), f.Close())
}
