package matrix

import (
	"archive/tar"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/e2e"
	"muster/isolate/isolatetest/registry"
)

// buildImage returns an archive of the image "app": testdata/app.sh with this machine's BusyBox and SQLite.
func buildImage(t *testing.T) string {
	sources := map[string]string{"/bin/app": "testdata/app.sh"}
	for _, program := range []string{"busybox", "sqlite3"} {
		path, err := exec.LookPath(program)
		e2e.NoError(t, err)
		sources["/bin/"+program] = path
	}
	libraries, err := exec.Command("ldd", sources["/bin/sqlite3"]).Output()
	e2e.NoError(t, err)
	for _, library := range regexp.MustCompile(`/\S+`).FindAllString(string(libraries), -1) {
		sources[library] = library
	}
	var files []registry.File
	for target, source := range sources {
		content, err := os.ReadFile(source)
		e2e.NoError(t, err)
		files = append(files, registry.File{Name: target[1:], Body: string(content)})
	}
	for applet := range strings.FieldsSeq("sh cat nc") {
		files = append(files, registry.File{Name: "bin/" + applet, Link: "busybox", Type: tar.TypeSymlink})
	}
	image := registry.Image(t, v1.Config{Env: []string{"PATH=/bin"}}, registry.Layer(t, files...))
	archive := filepath.Join(t.TempDir(), "app.tar")
	e2e.NoError(t, tarball.WriteToFile(archive, name.MustParseReference("app"), image))
	return archive
}
