package e2e

import (
	"archive/tar"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"muster/isolate/isolatetest"
	"muster/isolate/isolatetest/registry"
)

// composeFile has a database at one site, and web servers at another. The web servers share a volume with a job, which
// asks the database for the content. The database listens on its own name, and counts its starts in a volume.
const composeFile = `
name: shop
services:
  Main_DB:
    image: box
    container_name: db.internal
    user: "70"
    command: [sh, -c, 'echo -n x >>/data/starts && exec httpd -f -p $$(lookup Main_DB):80 -h /data']
    volumes: ["data:/data"]
    healthcheck: {test: [CMD, wget, -qO-, "http://main_db/seed"], interval: 1s}
    deploy: {placement: {constraints: [node.hostname == office]}}
  migrate:
    image: box
    command: [sh, -c, 'until wget -qO- http://Main_DB/seed >>/shared/log; do sleep 0.2; done']
    volumes: ["shared:/shared"]
    depends_on: {Main_DB: {condition: service_healthy}}
  web:
    image: box
    entrypoint: [httpd, -f]
    command: [-p, "8000", -h, /www]
    links: ["Main_DB:postgres"]
    ports: ["8080:8000", "127.0.0.1:8081:8000"]
    volumes: ["./www:/www:ro", "./app.json:/app.json:ro", "shared:/shared:ro"]
    secrets: [password]
    depends_on: {migrate: {condition: service_completed_successfully}}
    x-muster: {shutdownDelaySeconds: 0.1}
    deploy: {replicas: 2, placement: {constraints: [node.hostname == shop-a]}}
volumes: {data: {}, shared: {}}
secrets: {password: {file: password}}
`

const composeCGI = `#!/bin/sh
echo
echo "$(cat /shared/log /run/secrets/password) $(wget -qO- http://postgres/starts)" \
  "$(lookup Main_DB postgres db.internal | sort -u | grep -c '^10')" "${HOST-no}${PORT-no}"
`

// composeImage returns an archive of the image "box": BusyBox, a resolver that uses musl, and a directory of user 70.
func composeImage(t *testing.T) string { return composeImageWith(t, "box") }

// composeImageWith returns the same image with another name, and with VOLUME paths.
func composeImageWith(t *testing.T, tag string, volumes ...string) string {
	t.Helper()
	dir := t.TempDir()
	lookup, archive := filepath.Join(dir, "lookup"), filepath.Join(dir, "box.tar")
	build := exec.Command("musl-gcc", "-static", "-o", lookup, "../../node/network/dns/nameserver/testdata/lookup.c")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("this test requires the Debian package musl-tools: %v: %s", err, out)
	}
	busybox, err := exec.LookPath("busybox")
	noError(t, err)
	files := []registry.File{
		{Name: "data", Type: tar.TypeDir, Mode: 0o700, UID: 70}, {Name: "data/seed", Body: "seed,", Mode: 0o600, UID: 70},
	}
	for target, source := range map[string]string{"bin/busybox": busybox, "bin/lookup": lookup} {
		program, err := os.ReadFile(source)
		noError(t, err)
		files = append(files, registry.File{Name: target, Body: string(program)})
	}
	for _, applet := range strings.Fields("sh cat grep httpd sleep sort wget") {
		files = append(files, registry.File{Name: "bin/" + applet, Link: "busybox", Type: tar.TypeSymlink})
	}
	config := v1.Config{Env: []string{"PATH=/bin"}, Volumes: map[string]struct{}{}}
	for _, path := range volumes {
		config.Volumes[path] = struct{}{}
	}
	image := registry.Image(t, config, registry.Layer(t, files...))
	ref, err := name.ParseReference(tag)
	noError(t, err)
	noError(t, tarball.WriteToFile(archive, ref, image))
	return archive
}

func TestComposeProjectRunsAcrossSites_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	c, dir := newCompany(t), t.TempDir()
	c.cloud.must("image", "push", composeImage(t))
	write := func(name, text string) {
		noError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		noError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755))
	}
	write("compose.yaml", composeFile)
	write("www/cgi-bin/state", composeCGI)
	write("app.json", "{}")
	write("password", "one")
	file := filepath.Join(dir, "compose.yaml")
	compose := func(args ...string) string {
		t.Helper()
		return string(c.cloud.must(append([]string{"compose", "-f", file}, args...)...))
	}
	internet := (&net.Dialer{}).DialContext
	expect := func(want string) {
		t.Helper()
		var got string
		defer func() { t.Logf("last response: %q", got) }()
		await(t, "the response "+want, func() bool {
			body, err := getBody(internet, "http://"+c.cloud.address+":8080/cgi-bin/state", "")
			got = fmt.Sprint(body, err)
			return strings.TrimSpace(body) == want
		})
	}

	compose("up")
	expect("seed,one x 1 nono")
	await(t, "the loopback port at another site", func() bool {
		_, err := getBody(c.shopB.daemon.Dial, "http://127.0.0.1:8081/cgi-bin/state", "")
		return err == nil
	})
	if _, err := getBody(internet, "http://"+c.cloud.address+":8081/cgi-bin/state", ""); err == nil {
		t.Error("a port that is published on 127.0.0.1 is reachable from the internet")
	}
	if plan := compose("plan"); plan != "no changes\n" {
		t.Errorf("plan after up:\n%s", plan)
	}
	compose("up")
	expect("seed,one x 1 nono")

	compose("down")
	write("password", "two")
	compose("up")
	expect("seed,seed,two xx 1 nono")

	compose("down", "--volumes")
	left := string(c.cloud.must("secret", "list")) + string(c.cloud.must("config", "list"))
	if strings.Contains(left, "/shop") {
		t.Errorf("down left secrets or configs:\n%s", left)
	}
	compose("up")
	expect("seed,two x 1 nono")
	compose("down", "--volumes")
}

func TestComposeOnDevClusterShowsWhyAServiceFails(t *testing.T) {
	isolatetest.NeedRoot(t)
	ownNetwork(t)
	dev := begin(t, "dev", "--nodes", "2", "--dir", t.TempDir())
	await(t, "the cluster to be ready", func() bool { return strings.Contains(dev.out.String(), "Ctrl-C") })
	defer func() {
		noError(t, dev.cmd.Process.Signal(os.Interrupt))
		dev.exit()
	}()
	output(t, "image", "push", composeImage(t))
	file := filepath.Join(t.TempDir(), "compose.yaml")
	noError(t, os.WriteFile(file, []byte(`
name: shop
services:
  db:
    image: box
    command: [httpd, -f, -h, /data]
    healthcheck: {test: [CMD, wget, -qO-, "http://db/seed"], interval: 1s}
  migrate:
    image: box
    command: [sh, -c, 'until wget -qO- http://db/seed; do sleep 0.2; done; echo no such table >&2; exit 3']
    depends_on: {db: {condition: service_healthy}}
  web:
    image: box
    command: [httpd, -f]
    depends_on: {migrate: {condition: service_completed_successfully}}
`), 0o644))
	up := begin(t, "compose", "-f", file, "up")
	if code := up.exit(); code != 1 {
		t.Errorf("up exited with %d", code)
	}
	for _, want := range []string{"migrate | seed,", "migrate | no such table", "status 3", "not deployed yet: web"} {
		if !strings.Contains(up.err.String(), want) {
			t.Errorf("want %q in the output of up:\n%s", want, up.err.String())
		}
	}
	logs := string(output(t, "compose", "-f", file, "logs", "migrate"))
	if !strings.Contains(logs, "migrate | no such table") {
		t.Errorf("logs:\n%s", logs)
	}
}

func TestComposeAppliesChangedPlacement_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	c, file := newCompany(t), filepath.Join(t.TempDir(), "compose.yaml")
	c.cloud.must("image", "push", composeImage(t))
	for _, host := range []string{"office", "shop-a"} {
		noError(t, os.WriteFile(file, []byte(`
name: app
services:
  web: {image: box, command: [httpd, -f], deploy: {placement: {constraints: [node.hostname == `+host+`]}}}
`), 0o644))
		if status := string(c.cloud.must("compose", "-f", file, "up")); !strings.Contains(status, host) {
			t.Fatalf("want the service on %s:\n%s", host, status)
		}
	}
}
