package compose

import (
	"archive/tar"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/e2e"
	"muster/isolate/isolatetest/registry"
)

// postgresImage returns an archive of the image "runtime", with this machine's PostgreSQL and BusyBox. The user postgres
// owns the directories /data and /wal.
func postgresImage(t *testing.T) string {
	t.Helper()
	versions, _ := filepath.Glob("/usr/lib/postgresql/*") // the pattern is valid
	if len(versions) == 0 {
		t.Fatal("this test requires the Debian package postgresql")
	}
	home := versions[0]
	var paths []string
	for _, p := range strings.Fields("bin/postgres bin/initdb bin/psql bin/pg_isready lib/plpgsql.so lib/dict_snowball.so") {
		paths = append(paths, filepath.Join(home, p))
	}
	sources := e2e.SharedLibraries(t, paths...)
	share := strings.Replace(home, "/lib/", "/share/", 1)
	e2e.NoError(t, filepath.WalkDir(share, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			paths = append(paths, path)
		}
		return err
	}))
	busybox, err := exec.LookPath("busybox")
	e2e.NoError(t, err)
	for _, path := range append(paths, busybox) {
		sources[path] = path
	}

	files := []registry.File{
		{Name: "data", Type: tar.TypeDir, Mode: 0o700, UID: 70, GID: 70},
		{Name: "wal", Type: tar.TypeDir, Mode: 0o700, UID: 70, GID: 70},
		{Name: "etc/passwd", Body: "root:x:0:0::/:/bin/sh\npostgres:x:70:70::/data:/bin/sh\n"},
	}
	for _, path := range slices.Sorted(maps.Keys(sources)) {
		body, err := os.ReadFile(sources[path])
		e2e.NoError(t, err)
		files = append(files, registry.File{Name: path[1:], Body: string(body)})
	}
	for _, applet := range strings.Fields("sh cat head httpd mv nc rm sha256sum wget") {
		files = append(files, registry.File{Name: "sbin/" + applet, Link: busybox, Type: tar.TypeSymlink})
	}
	files = append(files, registry.File{Name: "bin/sh", Link: busybox, Type: tar.TypeSymlink})
	image := registry.Image(t, v1.Config{Env: []string{"PATH=/sbin:" + home + "/bin"}}, registry.Layer(t, files...))
	archive := filepath.Join(t.TempDir(), "image.tar")
	e2e.NoError(t, tarball.WriteToFile(archive, name.MustParseReference("runtime"), image))
	return archive
}
