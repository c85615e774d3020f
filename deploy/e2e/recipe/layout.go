package recipe

import (
	"encoding/json"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"muster/deploy/e2e"
)

// imageLayout writes the directory of an image.
type imageLayout struct {
	t   testing.TB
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
	if !slices.ContainsFunc(file.Config.Env, func(v string) bool { return strings.HasPrefix(v, "PATH=") }) {
		file.Config.Env = append(file.Config.Env, "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/opt/conda/bin")
	}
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
