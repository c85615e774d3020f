package format

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func imageOf(architecture string, layers ...v1.Layer) v1.Image {
	base := must(mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: architecture}))
	return must(mutate.AppendLayers(base, layers...))
}

// export writes an archive as containerd does: manifest.json has the first image, and the index has all, and one more
// without content.
func export(t *testing.T, images ...v1.Image) string {
	dir, absent := t.TempDir(), imageOf("s390x")
	var index v1.ImageIndex = empty.Index
	for _, img := range append(images, absent) {
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: img})
	}
	path := must(layout.Write(dir, mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: index})))
	m := must(images[0].Manifest())
	first := tarball.Descriptor{Config: blobPrefix + m.Config.Digest.Hex, RepoTags: []string{"app:1"}}
	for _, l := range m.Layers {
		first.Layers = append(first.Layers, blobPrefix+l.Digest.Hex)
	}
	var archive bytes.Buffer
	w, file := tar.NewWriter(&archive), filepath.Join(t.TempDir(), "image.tar")
	for _, err := range []error{
		path.RemoveBlob(must(absent.Digest())),
		path.WriteFile("manifest.json", must(json.Marshal(tarball.Manifest{first})), 0o600),
		w.AddFS(os.DirFS(dir)), w.Close(), os.WriteFile(file, archive.Bytes(), 0o600),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	return file
}

func TestOpenArchivePrefersTheIndex(t *testing.T) {
	gzip := must(random.Layer(64, types.OCILayer))
	plain := static.NewLayer(must(io.ReadAll(must(gzip.Uncompressed()))), types.OCIUncompressedLayer)
	arm, amd := imageOf("arm64", plain, gzip), imageOf("amd64", gzip)
	for architecture, want := range map[string]v1.Image{"arm64": arm, "amd64": amd} {
		got, name, err := OpenArchive(export(t, arm, amd), "", t.TempDir(), "s390x", architecture)
		if err != nil || name != "app:1" || must(got.Digest()) != must(want.Digest()) {
			t.Errorf("%s: got another image, with the name %q and the error %v", architecture, name, err)
		}
	}
	got, _, err := OpenArchive(export(t, imageOf("amd64", plain)), "", t.TempDir())
	if err != nil || must(got.Manifest()).Layers[0].MediaType != types.DockerLayer {
		t.Errorf("an image with only plain layers was not compressed (error %v)", err)
	}
}

func TestInputWithoutTarHeaderIsNotCopied(t *testing.T) {
	zeros, scratch := filepath.Join(t.TempDir(), "zeros"), t.TempDir()
	if err := os.WriteFile(zeros, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := OpenArchive(zeros, "", scratch); err == nil {
		t.Error("zeros were accepted as an archive")
	}
	if copied, err := os.ReadFile(filepath.Join(scratch, "plain.tar")); err != nil || len(copied) > 1024 {
		t.Errorf("copied %d bytes, %v", len(copied), err)
	}
}
