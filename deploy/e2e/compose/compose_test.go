package compose

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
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
    init: true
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
    init: true
    entrypoint: [httpd, -f]
    command: [-p, "8000", -h, /www]
    links: ["Main_DB:postgres"]
    ports:
      - {published: 8080, target: 8000, x-muster: {nodes: all}}
      - {host_ip: 127.0.0.1, published: 8081, target: 8000, x-muster: {nodes: pools}}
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

func TestComposeProjectRunsAcrossSites_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c, dir := e2e.StartCompany(t), t.TempDir()
	c.Cloud.CLI("image", "push", e2e.ComposeImage(t))
	write := func(name, text string) {
		e2e.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		e2e.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755))
	}
	write("compose.yaml", composeFile)
	write("www/cgi-bin/state", composeCGI)
	write("app.json", "{}")
	write("password", "one")
	file := filepath.Join(dir, "compose.yaml")
	compose := func(args ...string) string {
		t.Helper()
		return string(c.Cloud.CLI(append([]string{"compose", "-f", file}, args...)...))
	}
	internet := (&net.Dialer{}).DialContext
	expect := func(want string) {
		t.Helper()
		var got string
		defer func() { t.Logf("last response: %q", got) }()
		e2e.Await(t, "the response "+want, func() bool {
			body, err := e2e.GetBody(internet, "http://"+c.Cloud.Address+":8080/cgi-bin/state", "")
			got = fmt.Sprint(body, err)
			return strings.TrimSpace(body) == want
		})
	}

	compose("up")
	expect("seed,one x 1 nono")
	e2e.Await(t, "the loopback port at another site", func() bool {
		_, err := e2e.GetBody(c.ShopB.Node.Dial, "http://127.0.0.1:8081/cgi-bin/state", "")
		return err == nil
	})
	if _, err := e2e.GetBody(internet, "http://"+c.Cloud.Address+":8081/cgi-bin/state", ""); err == nil {
		t.Error("a port that is published on 127.0.0.1 is reachable from the internet")
	}
	if plan := compose("up", "--dry-run"); plan != "no changes\n" {
		t.Errorf("plan after up:\n%s", plan)
	}
	compose("up")
	expect("seed,one x 1 nono")

	compose("down")
	write("password", "two")
	compose("up")
	expect("seed,seed,two xx 1 nono")

	compose("down", "--volumes")
	left := string(c.Cloud.CLI("secret", "list")) + string(c.Cloud.CLI("config", "list"))
	if strings.Contains(left, "/shop") {
		t.Errorf("down left secrets or configs:\n%s", left)
	}
	compose("up")
	expect("seed,two x 1 nono")
	compose("down", "--volumes")
}

func TestComposeOnDevClusterShowsWhyAServiceFails(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	dev := e2e.StartCLI(t, "dev", "--nodes", "2", "--dir", t.TempDir())
	e2e.Await(t, "the cluster to be ready", func() bool { return strings.Contains(dev.Stdout.String(), "Ctrl-C") })
	defer func() {
		e2e.NoError(t, dev.Cmd.Process.Signal(os.Interrupt))
		dev.Wait()
	}()
	e2e.CLI(t, "image", "push", e2e.ComposeImage(t))
	file := filepath.Join(t.TempDir(), "compose.yaml")
	e2e.NoError(t, os.WriteFile(file, []byte(`
name: shop
services:
  db:
    image: box
    init: true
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
	up := e2e.StartCLI(t, "compose", "-f", file, "up")
	if code := up.Wait(); code != 1 {
		t.Errorf("up exited with %d", code)
	}
	for _, want := range []string{"migrate | seed,", "migrate | no such table", "status 3", "not deployed yet: web"} {
		if !strings.Contains(up.Stderr.String(), want) {
			t.Errorf("want %q in the output of up:\n%s", want, up.Stderr.String())
		}
	}
	logs := string(e2e.CLI(t, "compose", "-f", file, "logs", "migrate"))
	if !strings.Contains(logs, "migrate | no such table") {
		t.Errorf("logs:\n%s", logs)
	}
}

func TestComposeAppliesChangedPlacement_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c, file := e2e.StartCompany(t), filepath.Join(t.TempDir(), "compose.yaml")
	c.Cloud.CLI("image", "push", e2e.ComposeImage(t))
	for _, host := range []string{"office", "shop-a"} {
		e2e.NoError(t, os.WriteFile(file, []byte(`
name: app
services:
  web: {image: box, init: true, command: [httpd, -f], deploy: {placement: {constraints: [node.hostname == `+host+`]}}}
`), 0o644))
		if status := string(c.Cloud.CLI("compose", "-f", file, "up")); !strings.Contains(status, host) {
			t.Fatalf("want the service on %s:\n%s", host, status)
		}
	}
}
