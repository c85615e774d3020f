package recipe

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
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

// Prefix and the name of a recipe form the default name of its image.
const Prefix = "catalogue/"

var sourceDir = e2e.SourcePath("deploy/e2e/recipe")

const (
	baseImage   = "debian"
	summaryFile = "summary.json"
)

// recipe is a file in the directory images. It adds one layer to another image.
type recipe struct {
	Name     string            // of the image, with a tag
	From     string            // [debian]
	Packages []string          // from Debian, unpacked with their dependencies but without running their scripts
	Omit     []string          // patterns of dependencies to leave out, also in derived images
	Conda    []string          // from conda-forge, installed in /opt/conda
	Files    map[string]string // by path, with mode 755
	Fetch    string            // a shell script that adds files to its working directory, on this machine and with its network
	Run      string            // a shell script that runs in the image, without a network
	Config   map[string]any    // OCI image configuration, of which nothing is inherited
}

// imageSummary describes a built image to the images that are derived from it.
type imageSummary struct {
	Layers []v1.Descriptor
	Omit   []string // includes the installed packages
}

// Builder builds images in the user's cache directory, which all clones share.
type Builder struct {
	t        testing.TB
	cache    string
	script   []byte
	packages func() (packageIndex, error)
}

// NewBuilder returns a Builder for a test, which needs root.
func NewBuilder(t testing.TB) *Builder {
	isolatetest.NeedRoot(t)
	cache, err := os.UserCacheDir()
	e2e.NoError(t, err)
	b := &Builder{t: t, cache: filepath.Join(cache, "muster-apps")}
	e2e.NoError(t, os.MkdirAll(b.cache, 0o755))
	b.script, err = os.ReadFile(filepath.Join(sourceDir, "build-layer.sh"))
	e2e.NoError(t, err)
	b.packages = sync.OnceValues(func() (packageIndex, error) { return readPackageIndex(t.Context()) })
	return b
}

// Build returns a directory that is both an OCI layout and an unpacked Docker archive. Its layers are not compressed.
func (b *Builder) Build(name string) (dir string, err error) {
	text, err := os.ReadFile(filepath.Join(sourceDir, "images", name+".yaml"))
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
		if parent, err = b.Build(cmp.Or(r.From, baseImage)); err != nil {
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
	partial.writeMetadata(cmp.Or(r.Name, Prefix+name+":latest"), r.Config, summary)
	b.t.Logf("built %s in %v: %d MiB", name, time.Since(start).Round(time.Second), summary.Layers[len(summary.Layers)-1].Size>>20)
	return dir, os.Rename(partial.dir, dir)
}

func (b *Builder) addLayer(layout imageLayout, r recipe, summary *imageSummary) error {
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
	fetch := exec.Command("bash", "-ec", "umask 022\n"+r.Fetch)
	fetch.Dir, fetch.Env = files, append(os.Environ(), "RECIPES="+sourceDir)
	if out, err := testbed.Output(b.t.Context(), nil, fetch); err != nil {
		return fmt.Errorf("fetch: %w\n%s", err, out)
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
