package matrix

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

// buildAppImage returns an archive of the image "app", with this machine's SQLite.
func buildAppImage(t *testing.T) string {
	return buildImage(t, "app", "/bin", programFiles(t, "sqlite3"))
}

// buildServersImage returns an archive of the image "servers", with this machine's PostgreSQL and etcd.
func buildServersImage(t *testing.T) string {
	versions, _ := filepath.Glob("/usr/lib/postgresql/*") // the pattern is valid
	if len(versions) == 0 {
		t.Fatal("this test requires the Debian package postgresql")
	}
	home := versions[0]
	programs := []string{"etcd", "etcdctl"}
	for file := range strings.FieldsSeq("bin/postgres bin/initdb bin/psql bin/pg_isready lib/plpgsql.so lib/dict_snowball.so") {
		programs = append(programs, filepath.Join(home, file))
	}
	files := append(programFiles(t, programs...),
		registry.File{Name: "pgdata", Type: tar.TypeDir, Mode: 0o700, UID: 70, GID: 70},
		registry.File{Name: "wal", Type: tar.TypeDir, Mode: 0o700, UID: 70, GID: 70},
		registry.File{Name: "etc/passwd", Body: "root:x:0:0::/:/bin/sh\npostgres:x:70:70::/pgdata:/bin/sh\n"},
	)
	share := strings.Replace(home, "/lib/", "/share/", 1)
	e2e.NoError(t, filepath.WalkDir(share, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			files = append(files, imageFile(t, path, path))
		}
		return err
	}))
	return buildImage(t, "servers", "/bin:"+home+"/bin", files)
}

func imageFile(t *testing.T, target, source string) registry.File {
	content, err := os.ReadFile(source)
	e2e.NoError(t, err)
	return registry.File{Name: target[1:], Body: string(content)}
}

// programFiles returns programs with their libraries. Those that are given without a path go to /bin.
func programFiles(t *testing.T, programs ...string) (files []registry.File) {
	sources := map[string]string{}
	for _, program := range programs {
		if filepath.IsAbs(program) {
			sources[program] = program
			continue
		}
		path, err := exec.LookPath(program)
		e2e.NoError(t, err)
		sources["/bin/"+program] = path
	}
	maps.Copy(sources, e2e.SharedLibraries(t, slices.Collect(maps.Values(sources))...))
	for target, source := range sources {
		files = append(files, imageFile(t, target, source))
	}
	return files
}

// buildImage returns an archive of an image with the files, BusyBox and testdata/app.sh.
func buildImage(t *testing.T, tag, path string, files []registry.File) string {
	busybox, err := exec.LookPath("busybox")
	e2e.NoError(t, err)
	files = append(files, imageFile(t, "/bin/app", "testdata/app.sh"), imageFile(t, "/bin/busybox", busybox))
	for applet := range strings.FieldsSeq("sh cat nc rm") {
		files = append(files, registry.File{Name: "bin/" + applet, Link: "busybox", Type: tar.TypeSymlink})
	}
	image := registry.Image(t, v1.Config{Env: []string{"PATH=" + path}}, registry.Layer(t, files...))
	archive := filepath.Join(t.TempDir(), tag+".tar")
	reference, err := name.ParseReference(tag)
	e2e.NoError(t, err)
	e2e.NoError(t, tarball.WriteToFile(archive, reference, image))
	return archive
}
