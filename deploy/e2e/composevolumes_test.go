package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/isolate/isolatetest"
)

// startComposeCluster runs `muster dev` with the image "box" until the test ends. The test needs its own network.
func startComposeCluster(t *testing.T) {
	t.Helper()
	startComposeClusterOf(t, binary)
}

func startComposeClusterOf(t *testing.T, muster string) {
	t.Helper()
	dev := beginBinary(t, muster, "dev", "--nodes", "1", "--dir", t.TempDir())
	await(t, "the cluster to be ready", func() bool { return strings.Contains(dev.out.String(), "Ctrl-C") })
	t.Cleanup(func() {
		noError(t, dev.cmd.Process.Signal(os.Interrupt))
		<-dev.done
	})
	output(t, "image", "push", composeImage(t))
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

// composeProject is the project "shop", whose file a test edits.
type composeProject struct {
	t    *testing.T
	file string
}

func newComposeProject(t *testing.T) composeProject {
	return composeProject{t, filepath.Join(t.TempDir(), "compose.yaml")}
}

func (p composeProject) run(args ...string) string {
	p.t.Helper()
	return string(output(p.t, append([]string{"compose", "-f", p.file}, args...)...))
}

func (p composeProject) write(services, volumes string) {
	p.t.Helper()
	text := composeDefaults + "name: shop\nservices: {" + services + "}\nvolumes: {" + volumes + "}\n"
	noError(p.t, os.WriteFile(p.file, []byte(text), 0o644))
}

func (p composeProject) up(services, volumes string) {
	p.t.Helper()
	p.write(services, volumes)
	p.run("up", "--timeout", "1m")
}

// reject checks that up fails with a message.
func (p composeProject) reject(services, want string) {
	p.t.Helper()
	p.write(services, "")
	if _, err := command("compose", "-f", p.file, "up", "--timeout", "1m"); !strings.Contains(fmt.Sprint(err), want) {
		p.t.Fatalf("up: got %v, want an error with %q", err, want)
	}
}

// expect runs a script in a service's container, and checks its output.
func (p composeProject) expect(service, script, want string) {
	p.t.Helper()
	got := strings.Join(strings.Fields(string(output(p.t, "exec", "shop/"+service, "--", "sh", "-c", script))), " ")
	if got != want {
		p.t.Fatalf("%s: %s: got %q, want %q", service, script, got, want)
	}
}

func TestComposeDownKeepsVolumeThatBecameExternal_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	startComposeCluster(t)
	const db, external = `db: {<<: *box, volumes: ["data:/v"]}`, "data: {external: true, name: shop_data}"
	p := newComposeProject(t)
	p.up(db, "data: {}")
	p.expect("db", ">/v/table", "")
	p.up(db, external)
	p.run("down", "--volumes")
	p.up(db, external)
	p.expect("db", "echo /v/*", "/v/table")
}

func TestComposeEditsKeepData_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	startComposeCluster(t)
	output(t, "image", "push", composeImageWith(t, "database", "/image"))
	const (
		db      = `{<<: *box, image: database, volumes: ["pg17:/v", "./files/db:/b"]}`
		volumes = "pg15: {}, pg17: {}"
		list    = "echo /v/* /b/* /image/*"
	)
	p := newComposeProject(t)
	p.up("db: "+strings.Replace(db, "pg17", "pg15", 1), volumes)
	p.expect("db", ">/v/old >/b/file >/image/table", "")
	p.up("db: "+db, volumes)
	p.expect("db", ">/v/new; "+list, "/v/new /b/file /image/table")

	var result struct{ DeletedVolumes []struct{ Name string } }
	parse(t, []byte(p.run("down", "--volumes", "-o", "json")), &result)
	if got := fmt.Sprint(result.DeletedVolumes); got != "[{db:/image} {shop_pg17}]" {
		t.Errorf("down --volumes deleted %s", got)
	}
	_, err := command("compose", "-f", p.file, "-p", "renamed", "up")
	if !strings.Contains(fmt.Sprint(err), "project shop") {
		t.Errorf("up of a renamed project: got %v, want an error that names the project with the data", err)
	}

	p.up("postgres: "+db+`, backup: {<<: *box, volumes: ["pg15:/v", "./files:/files:ro"]}`, volumes)
	p.expect("postgres", list, "/v/* /b/file /image/*")
	p.expect("backup", "echo /v/* /files/*/*", "/v/old /files/db/file")
	p.run("down", "--all-volumes")
	if left := string(output(t, "config", "list")) + p.run("ps"); strings.Contains(left, "/shop") {
		t.Errorf("down --all-volumes left:\n%s", left)
	}
}

const composeOwnVolume = "x-muster: {shutdownDelaySeconds: 0, " +
	"container: {volumes: [{containerPath: own, mode: RW, persistent: {size: 9}}]}}"

func TestComposeHandlesVolumesWithoutNames_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	startComposeCluster(t)
	output(t, "image", "push", composeImageWith(t, "database", "/image"))
	const web, tmpfs, own = "web: {<<: *box, image: database, ", "tmpfs: [/image]", "{<<: *box, " + composeOwnVolume + "}"
	p := newComposeProject(t)
	p.reject(web+"x-muster: {upgradeStrategy: {maximumOverCapacity: 1}}}", tmpfs)
	p.up(web+tmpfs+"}, old: "+own+", db: "+own, "")
	p.up(web+"}", "")
	output(t, "service", "rm", "--wipe", "/shop/web")
	p.up(web+tmpfs+"}, db: "+own, "")

	var result struct{ DeletedVolumes, KeptVolumes []struct{ Name string } }
	parse(t, []byte(p.run("down", "--volumes", "-o", "json")), &result)
	if got := fmt.Sprint(result); got != "{[{db:own}] [{old:own}]}" {
		t.Errorf("down --volumes deleted and kept %s", got)
	}
	await(t, "the volumes to reach the trash", func() bool {
		list := string(output(t, "volume", "list"))
		if strings.Contains(list, "unavailable") {
			t.Errorf("a deleted volume is listed as unavailable:\n%s", list)
		}
		return strings.Count(list, "trashed") == 2
	})
}
