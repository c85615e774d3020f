//go:build release

package compose

import (
	"archive/tar"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"go.yaml.in/yaml/v3"

	"muster/deploy/e2e"
	"muster/isolate/isolatetest/registry"
)

// The fixtures run as root. Before you change the version, check them for host mounts and privileges.
const (
	composeModule    = "github.com/docker/compose/v2@v2.40.3"
	composeModuleSum = "h1:XeYkQu1svDtyfZPv5nTwFryQ25ZJMkIlc4pz9HalMPI="
)

// differentialSuite is testdata/differential/cases.yaml, which documents the fields.
type differentialSuite struct {
	Images map[string][]string
	Ignore []string
	Cases  map[string]*differentialCase

	ignored *regexp.Regexp
	probe   string
}

type differentialCase struct {
	Env, Steps, Names []string
	Skip, Warning     string
	Fails, Last       bool

	name, origin string
	file, text   string
}

func (c *differentialCase) project() string {
	return strings.NewReplacer("/compose", "", ".yaml", "", ".yml", "", "/", "-", ".", "-").Replace(strings.ToLower(c.name))
}

func loadDifferentialSuite(t *testing.T) *differentialSuite {
	download := exec.Command("go", "mod", "download", "-json", composeModule)
	download.Dir = t.TempDir()
	out, err := download.Output()
	var module struct{ Dir, Sum string }
	if err != nil || json.Unmarshal(out, &module) != nil || module.Sum != composeModuleSum {
		t.Fatalf("download %s with the checksum %s: %v: %s", composeModule, composeModuleSum, err, out)
	}
	text, err := os.ReadFile("testdata/differential/cases.yaml")
	e2e.NoError(t, err)
	probe, err := os.ReadFile("testdata/differential/probe.sh")
	e2e.NoError(t, err)
	s := &differentialSuite{probe: string(probe)}
	e2e.NoError(t, yaml.Unmarshal(text, s))
	s.ignored = regexp.MustCompile(strings.Join(s.Ignore, "|"))
	e2e.NoError(t, s.addFiles("fixtures", filepath.Join(module.Dir, "pkg/e2e/fixtures")))
	e2e.NoError(t, s.addFiles("own", "testdata/differential"))
	for name, c := range s.Cases {
		if c.file == "" {
			t.Fatalf("cases.yaml: there is no Compose file %s", name)
		}
	}
	return s
}

// addFiles makes a case of every Compose file in a directory tree.
func (s *differentialSuite) addFiles(origin, dir string) error {
	services := regexp.MustCompile(`(?m)^services:`)
	return fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil || !services.Match(text) {
			return err
		}
		if s.Cases[name] == nil {
			s.Cases[name] = &differentialCase{}
		}
		c := s.Cases[name]
		c.name, c.origin, c.file, c.text = name, origin, filepath.Join(dir, name), string(text)
		if c.Steps == nil {
			c.Steps = []string{"up", observeStep}
		}
		return nil
	})
}

// diff lists the facts with the given prefix that only one engine has, or has more often.
func (s *differentialSuite) diff(docker, muster []string, prefix string) string {
	surplus := map[string]int{}
	for sign, facts := range map[int][]string{-1: docker, 1: muster} {
		for _, fact := range facts {
			if strings.HasPrefix(fact, prefix) && !s.ignored.MatchString(fact) {
				surplus[fact] += sign
			}
		}
	}
	var out strings.Builder
	for _, fact := range slices.Sorted(maps.Keys(surplus)) {
		if n := surplus[fact]; n < 0 {
			fmt.Fprintf(&out, "  only Docker (%d): %s\n", -n, fact)
		} else if n > 0 {
			fmt.Fprintf(&out, "  only muster (%d): %s\n", n, fact)
		}
	}
	return out.String()
}

// loadImages gives both engines the stand-in images: BusyBox, with the probe as the entry point.
func (s *differentialSuite) loadImages(t *testing.T, docker *e2e.Docker) {
	path, err := exec.LookPath("busybox")
	e2e.NoError(t, err)
	busybox, err := os.ReadFile(path)
	e2e.NoError(t, err)
	files := []registry.File{
		{Name: "bin/busybox", Body: string(busybox)},
		{Name: "bin/probe", Body: s.probe},
		{Name: "tmp", Type: tar.TypeDir, Mode: 0o1777},
		{Name: "etc/passwd", Body: "root:x:0:0::/root:/bin/sh\napp:x:70:71::/home/app:/bin/sh\n", Mode: 0o644},
		{Name: "etc/group", Body: "root:x:0:\napp:x:71:\nextra:x:72:app\n", Mode: 0o644},
		{Name: "usr/share/nginx/html/index.html", Body: "stand-in\n", Mode: 0o644},
	}
	for target, names := range map[string]string{
		"busybox": "sh ash cat echo env false id ls pwd sleep test touch true wget", "probe": "curl nginx printenv",
	} {
		for name := range strings.FieldsSeq(names) {
			files = append(files, registry.File{Name: "bin/" + name, Link: target, Type: tar.TypeSymlink})
		}
	}
	layer, archive := registry.Layer(t, files...), filepath.Join(t.TempDir(), "image.tar")
	for command, tags := range s.Images {
		config := v1.Config{Env: []string{"PATH=/bin"}, Entrypoint: []string{"probe", "start"}, Cmd: []string{command}}
		for _, tag := range tags {
			ref, err := name.NewTag(tag)
			e2e.NoError(t, err)
			e2e.NoError(t, tarball.WriteToFile(archive, ref, registry.Image(t, config, layer)))
			e2e.NoError(t, docker.Command("usr/bin/docker", "load", "--input", archive).Run())
			e2e.CLI(t, "image", "push", archive)
		}
	}
}
