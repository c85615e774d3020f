package nodeimage

import (
	"archive/tar"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"
)

// fakeReleases serves files by the last element of their URL, without a network.
type fakeReleases map[string]string

func (f fakeReleases) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if content, ok := f[path.Base(r.URL.Path)]; ok {
		w.Body.WriteString(content)
	} else {
		w.WriteHeader(http.StatusNotFound)
	}
	return w.Result(), nil
}

// newFakeReleases imitates the layout of each project's release. The content of a binary is its name.
func newFakeReleases(t *testing.T) fakeReleases {
	f := fakeReleases{}
	for _, a := range releaseArtifacts(DefaultVersion, runtime.GOARCH) {
		content, format := a.binaries[0], "%x  "+a.file+"\n"
		switch a.binaries[0] {
		case "etcd":
			content = gzippedTar(t, strings.TrimSuffix(a.file, ".tar.gz"), "etcd", "etcdctl")
			format = strings.Repeat("0", 64) + "  etcd-darwin.zip\n" + format
		case "containerd":
			content = gzippedTar(t, "bin", a.binaries...)
		case "coredns", "bridge":
			content = gzippedTar(t, ".", a.binaries...)
		case "runc":
			format = "-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA512\n\n" + format + "-----BEGIN PGP SIGNATURE-----\n"
		default:
			format = "%x"
		}
		f[a.file], f[a.checksums] = content, fmt.Sprintf(format, sha256.Sum256([]byte(content)))
	}
	return f
}

func gzippedTar(t *testing.T, dir string, names ...string) string {
	files := fstest.MapFS{}
	for _, name := range names {
		files[path.Join(dir, name)] = &fstest.MapFile{Data: []byte(name)}
	}
	var out strings.Builder
	compressor := gzip.NewWriter(&out)
	archive := tar.NewWriter(compressor)
	if err := errors.Join(archive.AddFS(files), archive.Close(), compressor.Close()); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func (f fakeReleases) download(t *testing.T, cache string) (string, error) {
	d := Downloader{Client: &http.Client{Transport: f}, CacheDir: cache, Started: func(string) {}}
	return d.Download(t.Context(), DefaultVersion)
}

func TestDownloadCachesOnlyVerifiedBinaries(t *testing.T) {
	cache, original := t.TempDir(), embeddedChecksums
	t.Cleanup(func() { embeddedChecksums = original })
	first := releaseArtifacts(DefaultVersion, runtime.GOARCH)[0]
	embed := func(content string) {
		embeddedChecksums = fmt.Sprintf("%x  %s\n", sha256.Sum256([]byte(content)), first.baseURL+first.file)
	}
	embed("before the file and its published checksum were replaced")
	if _, err := newFakeReleases(t).download(t, cache); err == nil || !strings.Contains(err.Error(), "muster expects") {
		t.Errorf("a replaced release: error = %v", err)
	}
	embed(first.binaries[0])
	for _, fault := range []struct{ file, content, want string }{
		{"kubelet", "", "/kubelet: 404 Not Found"},
		{"kubelet", "corrupt", "download kubelet: its SHA-256 checksum is"},
		{"SHA256SUMS", "<html>", "SHA256SUMS has no checksum"},
		{"SHA256SUMS", strings.Repeat("1", 64), "but SHA256SUMS lists 1111"},
	} {
		f := newFakeReleases(t)
		if f[fault.file] = fault.content; fault.content == "" {
			delete(f, fault.file)
		}
		if _, err := f.download(t, cache); err == nil || !strings.Contains(err.Error(), fault.want) {
			t.Errorf("%s = %q: error = %v, want %q", fault.file, fault.content, err, fault.want)
		}
	}
	if _, err := newFakeReleases(t).download(t, cache); err != nil {
		t.Fatal(err)
	}
	dir, err := fakeReleases{}.download(t, cache)
	if err != nil {
		t.Fatalf("the cache was not used: %v", err)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != len(releaseBinaries) {
		t.Errorf("files = %v, %v; want only %v", files, err, releaseBinaries)
	}
	for _, binary := range releaseBinaries {
		if content, err := os.ReadFile(filepath.Join(dir, binary)); err != nil || string(content) != binary {
			t.Errorf("%s = %q, %v", binary, content, err)
		}
	}
}

func TestDefaultDownloadsHaveEmbeddedChecksums(t *testing.T) {
	const want = "containerd containerd"
	for _, arch := range []string{"amd64", "arm64"} {
		var missing []string
		for _, a := range append(releaseArtifacts(DefaultVersion, arch), releaseArtifacts(EarlierDefault, arch)...) {
			if sum, _ := embeddedChecksum(a.baseURL + a.file); len(sum) != 2*sha256.Size {
				missing = append(missing, a.binaries[0])
			}
		}
		if got := strings.Join(missing, " "); got != want {
			t.Errorf("checksums.txt lacks %q for %s, want only %q", got, arch, want)
		}
	}
}

func FuzzFindChecksum(f *testing.F) {
	f.Add(strings.Repeat("A", 64) + " *./file\r\n")
	f.Fuzz(func(t *testing.T, text string) {
		if sum, ok := findChecksum(text, "file"); ok && (len(sum) != 64 || !strings.Contains(strings.ToLower(text), sum)) {
			t.Errorf("checksum = %q", sum)
		}
	})
}
