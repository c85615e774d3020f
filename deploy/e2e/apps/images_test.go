package apps

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"go.yaml.in/yaml/v3"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/isolate/isolatetest"
)

const (
	imagePrefix = "catalogue/"
	baseImage   = "debian"
	summaryFile = "summary.json"
)

// recipe is a file in testdata/images. It adds one layer to another image.
type recipe struct {
	From     string            // [debian]
	Packages []string          // from Debian, unpacked with their dependencies but without running their scripts
	Omit     []string          // patterns of dependencies to leave out, also in derived images
	Conda    []string          // from conda-forge, installed in /opt/conda
	Files    map[string]string // by path, with mode 755
	Run      string            // a shell script that runs in the image, without a network
	Config   map[string]any    // OCI image configuration, of which nothing is inherited
}

// imageSummary describes a built image to the images that are derived from it.
type imageSummary struct {
	Layers []v1.Descriptor
	Omit   []string // includes the installed packages
}

// imageBuilder builds images in the user's cache directory, which all clones share.
type imageBuilder struct {
	t        *testing.T
	cache    string
	script   []byte
	packages func() (packageIndex, error)
}

func newImageBuilder(t *testing.T) *imageBuilder {
	isolatetest.NeedRoot(t)
	cache, err := os.UserCacheDir()
	e2e.NoError(t, err)
	b := &imageBuilder{t: t, cache: filepath.Join(cache, "muster-apps")}
	e2e.NoError(t, os.MkdirAll(b.cache, 0o755))
	b.script, err = os.ReadFile(filepath.Join(testdataDir, "build-layer.sh"))
	e2e.NoError(t, err)
	b.packages = sync.OnceValues(func() (packageIndex, error) { return readPackageIndex(t.Context()) })
	return b
}

// build returns a directory that is both an OCI layout and an unpacked Docker archive. Its layers are not compressed.
func (b *imageBuilder) build(name string) (dir string, err error) {
	text, err := os.ReadFile(filepath.Join(testdataDir, "images", name+".yaml"))
	if err != nil {
		return "", err
	}
	var r recipe
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&r); err != nil {
		return "", fmt.Errorf("%s.yaml: %w", name, err)
	}
	var parent string
	if name != baseImage {
		if parent, err = b.build(cmp.Or(r.From, baseImage)); err != nil {
			return "", err
		}
	}
	dir = fmt.Sprintf("%s/images/%s-%.6x", b.cache, name, sha256.Sum256(slices.Concat(text, b.script, []byte(parent))))

	lock, err := os.Open(b.cache)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", err
	}
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	if isolatetest.IsChildProcess() {
		return "", errors.New("the parent process has failed to build it")
	}
	start, partial := time.Now(), imageLayout{b.t, filepath.Join(b.cache, "images", "partial")}
	if err := errors.Join(os.RemoveAll(partial.dir), os.MkdirAll(partial.dir+"/blobs/sha256", 0o755)); err != nil {
		return "", err
	}
	summary := partial.linkLayers(parent)
	if err := b.addLayer(partial, r, &summary); err != nil {
		return "", err
	}
	partial.writeMetadata(imagePrefix+name+":latest", r.Config, summary)
	b.t.Logf("built %s in %v: %d MiB", name, time.Since(start).Round(time.Second), summary.Layers[len(summary.Layers)-1].Size>>20)
	return dir, os.Rename(partial.dir, dir)
}

func (b *imageBuilder) addLayer(layout imageLayout, r recipe, summary *imageSummary) error {
	index, err := b.packages()
	if err != nil {
		return err
	}
	names, err := index.resolve(r.Packages, slices.Concat(summary.Omit, r.Omit))
	if err != nil {
		return err
	}
	var packages []string
	for _, name := range names {
		packages = append(packages, index.files[name])
	}
	files := b.t.TempDir()
	for path, content := range r.Files {
		path = filepath.Join(files, path)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o755)); err != nil {
			return err
		}
	}
	cmd := exec.Command("unshare", "--mount", "bash", "-c", string(b.script), "build-layer.sh")
	for _, layer := range summary.Layers {
		cmd.Args = append(cmd.Args, filepath.Join(layout.dir, blobPath(layer)))
	}
	cmd.Env = append(os.Environ(), "CACHE="+b.cache, "WORK="+b.t.TempDir(), "FILES="+files, "RUN="+r.Run,
		"PACKAGES="+strings.Join(packages, " "), "CONDA="+strings.Join(r.Conda, " "), "LAYER="+layout.dir+"/layer")
	if out, err := testbed.Output(b.t.Context(), nil, cmd); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	summary.Layers = append(summary.Layers, layout.moveToBlobs("layer", types.OCIUncompressedLayer))
	summary.Omit = slices.Concat(summary.Omit, r.Omit, names)
	return nil
}

// imageLayout writes the directory of an image.
type imageLayout struct {
	t   *testing.T
	dir string
}

func blobPath(d v1.Descriptor) string { return "blobs/sha256/" + d.Digest.Hex }

// linkLayers adds the layers of the image in the directory parent, unless that is empty.
func (l imageLayout) linkLayers(parent string) (summary imageSummary) {
	if parent == "" {
		return summary
	}
	text, err := os.ReadFile(filepath.Join(parent, summaryFile))
	e2e.NoError(l.t, err)
	e2e.ParseJSON(l.t, text, &summary)
	for _, layer := range summary.Layers {
		e2e.NoError(l.t, os.Link(filepath.Join(parent, blobPath(layer)), filepath.Join(l.dir, blobPath(layer))))
	}
	return summary
}

func (l imageLayout) writeMetadata(tag string, settings map[string]any, summary imageSummary) {
	file := v1.ConfigFile{OS: "linux", Architecture: runtime.GOARCH, RootFS: v1.RootFS{Type: "layers"}}
	text, err := json.Marshal(settings)
	e2e.NoError(l.t, err)
	e2e.ParseJSON(l.t, text, &file.Config)
	file.Config.Env = append(file.Config.Env, "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/opt/conda/bin")
	var paths []string
	for _, layer := range summary.Layers {
		file.RootFS.DiffIDs, paths = append(file.RootFS.DiffIDs, layer.Digest), append(paths, blobPath(layer))
	}
	l.writeJSON("config", file)
	config := l.moveToBlobs("config", types.OCIConfigJSON)
	l.writeJSON("manifest", v1.Manifest{
		SchemaVersion: 2, MediaType: types.OCIManifestSchema1, Config: config, Layers: summary.Layers,
	})
	manifest := l.moveToBlobs("manifest", types.OCIManifestSchema1)
	manifest.Annotations = map[string]string{"org.opencontainers.image.ref.name": tag}
	l.writeJSON("index.json", v1.IndexManifest{SchemaVersion: 2, Manifests: []v1.Descriptor{manifest}})
	l.writeJSON("oci-layout", e2e.Object{"imageLayoutVersion": "1.0.0"})
	l.writeJSON("manifest.json", []e2e.Object{{"Config": blobPath(config), "RepoTags": []string{tag}, "Layers": paths}})
	l.writeJSON(summaryFile, summary)
}

func (l imageLayout) writeJSON(name string, value any) {
	text, err := json.Marshal(value)
	e2e.NoError(l.t, err)
	e2e.NoError(l.t, os.WriteFile(filepath.Join(l.dir, name), text, 0o644))
}

func (l imageLayout) moveToBlobs(name string, kind types.MediaType) v1.Descriptor {
	f, err := os.Open(filepath.Join(l.dir, name))
	e2e.NoError(l.t, err)
	defer f.Close()
	d := v1.Descriptor{MediaType: kind}
	d.Digest, d.Size, err = v1.SHA256(f)
	e2e.NoError(l.t, err)
	e2e.NoError(l.t, os.Rename(f.Name(), filepath.Join(l.dir, blobPath(d))))
	return d
}
