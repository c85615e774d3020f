package e2e

import (
	"archive/tar"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/deploy/testbed"
	"muster/isolate/isolatetest/registry"
)

// ComposeImage returns an archive of the image "box": BusyBox, a resolver that uses musl, and a directory of user 70.
func ComposeImage(t *testing.T) string { return ComposeImageWith(t, "box") }

// ComposeImageWith returns the same image with another name, and with VOLUME paths.
func ComposeImageWith(t *testing.T, tag string, volumes ...string) string {
	t.Helper()
	dir := t.TempDir()
	lookup, archive := filepath.Join(dir, "lookup"), filepath.Join(dir, "box.tar")
	build := exec.Command("musl-gcc", "-static", "-o", lookup, SourcePath("node/network/dns/nameserver/testdata/lookup.c"))
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("this test requires the Debian package musl-tools: %v: %s", err, out)
	}
	busybox, err := exec.LookPath("busybox")
	NoError(t, err)
	files := []registry.File{
		{Name: "data", Type: tar.TypeDir, Mode: 0o700, UID: 70}, {Name: "data/seed", Body: "seed,", Mode: 0o600, UID: 70},
	}
	for target, source := range map[string]string{"bin/busybox": busybox, "bin/lookup": lookup} {
		program, err := os.ReadFile(source)
		NoError(t, err)
		files = append(files, registry.File{Name: target, Body: string(program)})
	}
	for applet := range strings.FieldsSeq("sh cat grep httpd sleep sort wget") {
		files = append(files, registry.File{Name: "bin/" + applet, Link: "busybox", Type: tar.TypeSymlink})
	}
	config := v1.Config{Env: []string{"PATH=/bin"}, Volumes: map[string]struct{}{}}
	for _, path := range volumes {
		config.Volumes[path] = struct{}{}
	}
	image := registry.Image(t, config, registry.Layer(t, files...))
	ref, err := name.ParseReference(tag)
	NoError(t, err)
	NoError(t, tarball.WriteToFile(archive, ref, image))
	return archive
}

// StartComposeCluster starts a secured node with the image "box". The test must be isolated.
func StartComposeCluster(t *testing.T) *Node {
	t.Helper()
	d := StartClusterWith(t, ComposeConfig(Binary)).Nodes[0]
	CLI(t, "image", "push", ComposeImage(t))
	return d
}

// ComposeConfig configures one node that has the cluster network, at the CLI's default address.
func ComposeConfig(muster string) testbed.Config {
	return testbed.Config{
		Muster: muster, Subnet: "127.0.0", Resources: "cpus:8;mem:16384",
		Args: []string{"--cluster-network", "on", "--local-volumes"},
	}
}

// composeDefaults defines the anchor "box": a service that becomes ready and stops quickly.
const composeDefaults = `
x-box: &box
  image: box
  command: [sh, -c, 'trap exit TERM; sleep 9999 & wait']
  restart: always
  healthcheck: {test: [CMD, sh, -c, ":"], interval: 1m}
  x-muster: {shutdownDelaySeconds: 0}
`

// ComposeProject is the project "shop", whose file a test edits.
type ComposeProject struct {
	T    *testing.T
	File string
}

// NewComposeProject returns a project that has no file yet.
func NewComposeProject(t *testing.T) ComposeProject {
	return ComposeProject{t, filepath.Join(t.TempDir(), "compose.yaml")}
}

// Run runs a `muster compose` command that must succeed.
func (p ComposeProject) Run(args ...string) string {
	p.T.Helper()
	return string(CLI(p.T, append([]string{"compose", "-f", p.File}, args...)...))
}

// Write replaces the project's file. The arguments are YAML mappings without their braces.
func (p ComposeProject) Write(services, volumes string) {
	p.T.Helper()
	text := composeDefaults + "name: shop\nservices: {" + services + "}\nvolumes: {" + volumes + "}\n"
	NoError(p.T, os.WriteFile(p.File, []byte(text), 0o644))
}

// Up writes the project's file and deploys it.
func (p ComposeProject) Up(services, volumes string) {
	p.T.Helper()
	p.Write(services, volumes)
	p.Run("up", "--timeout", "1m")
}

// Reject checks that up fails with a message.
func (p ComposeProject) Reject(services, want string) {
	p.T.Helper()
	p.Write(services, "")
	if _, err := TryCLI("compose", "-f", p.File, "up", "--timeout", "1m"); !strings.Contains(fmt.Sprint(err), want) {
		p.T.Fatalf("up: got %v, want an error with %q", err, want)
	}
}

// Expect runs a script in a service's container, and checks its output.
func (p ComposeProject) Expect(service, script, want string) {
	p.T.Helper()
	got := strings.Join(strings.Fields(string(CLI(p.T, "task", "exec", "shop/"+service, "--", "sh", "-c", script))), " ")
	if got != want {
		p.T.Fatalf("%s: %s: got %q, want %q", service, script, got, want)
	}
}
