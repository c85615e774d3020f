package imageclient

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/isolate/isolatetest/registry"
)

func TestOpenImageFallsBackToPodman(t *testing.T) {
	dir := t.TempDir()
	img := registry.Image(t, v1.Config{}, registry.Layer(t, registry.File{Name: "a"}))
	if err := tarball.WriteToFile(filepath.Join(dir, "a.tar"), name.MustParseReference("localhost/web:1"), img); err != nil {
		t.Fatal(err)
	}
	script := "#!/bin/sh\n[ \"$1 $2 $4\" = 'save -o web:1' ] || { echo image not known; exit 1; }\n" +
		"exec /bin/cp \"$PATH/a.tar\" \"$3\"\n"
	if err := os.WriteFile(filepath.Join(dir, "podman"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	for _, c := range []struct{ source, name, want string }{
		{"web:1", "", "index.docker.io/library/web:1"},
		{"web:1", "shop/web", "index.docker.io/shop/web:latest"},
		{"web:2", "", "docker is not installed; podman save: image not known"},
		{"web:1", "Web", `--name: image name "Web"`},
		{"./missing.tar", "", "neither an archive nor an image name"},
	} {
		_, got, err := openImage(t.Context(), c.source, c.name, t.TempDir())
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s --name %q: got %q, want %q", c.source, c.name, got, c.want)
		}
	}
}

func TestProgressLineShowsBarAndSizes(t *testing.T) {
	if got, want := progressLine("a", 1<<20, 4<<20), "[=====               ] 1.0 MiB of 4.0 MiB  a"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
