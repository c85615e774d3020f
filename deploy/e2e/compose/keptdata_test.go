//go:build release

package compose

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// deployUninspected deploys the services of a project as `compose config` prints them. The images are not inspected, so
// their VOLUME paths get no volumes. The definitions lack the given labels.
func deployUninspected(p e2e.ComposeProject, omittedLabels ...string) {
	p.T.Helper()
	var translated struct{ Services []map[string]any }
	e2e.ParseJSON(p.T, []byte(p.Run("config", "-o", "json")), &translated)
	for _, service := range translated.Services {
		for _, label := range omittedLabels {
			delete(service["labels"].(map[string]any), label)
		}
	}
	text, err := json.Marshal(translated.Services)
	e2e.NoError(p.T, err)
	e2e.NoError(p.T, os.WriteFile(p.File+".json", text, 0o644))
	e2e.CLI(p.T, "service", "run", p.File+".json", "--wait")
}

// A user who is limited to the project's group takes over a project that has no list of its volumes.
func TestComposeAdoptsVolumesWithoutRecord(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	e2e.CLI(t, "image", "push", e2e.ComposeImageWith(t, "database", "/image"))
	const (
		db   = `db: {<<: *box, image: database, volumes: ["pg17:/v", /a, "./seafile:/seafile", "./files/db:/b", "both:/s"]}`
		rest = `, backup: {<<: *box, volumes: ["./files:/files", "both:/s", "outside:/o"]}, ` +
			`cache: {<<: *box, volumes: ["own:/v"]}, ` +
			`seed: {image: box, command: [sh, -c, "echo x >>/s/runs"], volumes: ["both:/s"], deploy: {mode: replicated-job}}`
		volumes = "pg15: {}, pg17: {}, both: {}, own: {}, outside: {external: true}"
	)
	p := e2e.NewComposeProject(t)
	for _, version := range []string{"pg15", "pg17"} {
		p.Write(strings.Replace(db, "pg17", version, 1)+rest, volumes)
		p.Run("up", "--separate-volumes") // creates the external volume
		e2e.CLI(t, "config", "rm", "/shop/compose/volumes")
		p.Expect("db", ">/v/"+version+" >/a/file >/b/file >/running", "")
	}
	p.Expect("backup", ">/o/file >/running", "")
	p.Expect("cache", ">/v/file >/running", "")
	admin := strings.TrimSpace(string(e2e.CLI(t, "user", "add", "alice", "--role", "admin")))
	t.Setenv("MUSTER_TOKEN", admin)
	deployer := strings.TrimSpace(string(e2e.CLI(t, "user", "add", "ci", "--role", "deployer", "--group", "/shop")))
	asDeployer := func(do func()) {
		t.Setenv("MUSTER_TOKEN", deployer)
		defer t.Setenv("MUSTER_TOKEN", admin)
		do()
	}

	asDeployer(func() { p.Up(db+rest, volumes) })
	for _, service := range []string{"db", "backup", "cache"} {
		p.Expect(service, "echo /runn*", "/running")
	}
	p.Expect("db", "cat /s/runs", "x")

	asDeployer(func() { p.Run("down", "--volumes") })
	e2e.Await(t, "the volume of the deleted service to reach the trash", func() bool {
		return strings.Count(string(e2e.CLI(t, "volume", "list")), "trashed") == 5
	})
	e2e.CLI(t, "volume", "undelete", "shop")
	asDeployer(func() { p.Up(db+rest+`, old: {<<: *box, volumes: ["pg15:/v"]}`, volumes) })
	p.Expect("db", "echo /v/* /a/* /b/* /imag* /seaf*; cat /s/runs", "/v/pg17 /a/file /b/file /image /seafile x x")
	p.Expect("old", "echo /v/*", "/v/pg15")
	p.Expect("backup", "echo /o/*", "/o/file")
	p.Expect("cache", "echo /v/*", "/v/file")
}

func TestComposeKeepsImageVolumesOfReplicas(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	e2e.CLI(t, "image", "push", e2e.ComposeImageWith(t, "database", "/image"))
	file := func(version string) string {
		common := "<<: *box, image: database, environment: [V=" + version + "], " +
			`command: [sh, -c, 'echo -n $$V >>/image/v; echo "<$$(cat /image/v)>"; trap exit TERM; sleep 9999 & wait']`
		return "two: {" + common + ", scale: 2}, all: {" + common + ", deploy: {mode: global}, depends_on: [two]}"
	}
	p := e2e.NewComposeProject(t)
	expectInAll := func(want string) {
		t.Helper()
		e2e.Await(t, "all containers to print "+want, func() bool { return strings.Count(p.Run("logs"), want) == 3 })
	}
	p.Write(file("1"), "")
	deployUninspected(p)
	p.Up(file("1"), "")
	expectInAll("<>") // a restart would have added the volume
	p.Reject(file("2"), "add `volumes: [/image]`")
	expectInAll("<>")
	p.Up(strings.ReplaceAll(file("2"), "image: database", "image: database, volumes: [/image]"), "")
	p.Up(file("3"), "")
	expectInAll("<23>")
	p.Run("down")
	p.Up(file("4"), "")
	expectInAll("<234>")
	p.Run("down", "--volumes")
	p.Up(file("5"), "")
	expectInAll("<5>")
}

func TestComposeRejectsUpdateThatLosesImageVolume(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	e2e.CLI(t, "image", "push", e2e.ComposeImageWith(t, "database", "/image"))
	file := func(first, own string) string {
		return "first: {<<: *box, image: database, deploy: {update_config: {order: start-first}}, " + first + "}, " +
			"own: {<<: *box, image: database, " + composeOwnVolume + ", " + own + "}"
	}
	const (
		change = "environment: [V=2]"
		named  = `volumes: ["data:/image"]`
		shared = "data: {x-muster: {scope: shared}}"
		tmpfs  = "tmpfs: [/image]"
	)
	p := e2e.NewComposeProject(t)
	p.Write(file("", ""), "")
	deployUninspected(p)
	p.Expect("own", ">/running", "")
	p.Reject(file(change, ""), "copy them out")
	p.Reject(file("", change), "copy them out")
	p.Reject(file("x-muster: {shutdownDelaySeconds: 0, constraints: [[hostname, IS, other]]}", ""), "copy them out")
	p.Up(file("", ""), "")
	p.Up(file(tmpfs, ""), "")
	p.Expect("own", "echo /runn*", "/running")
	p.Up(file(tmpfs, named), shared)
	p.Expect("own", ">/image/table", "")
	p.Up(file(tmpfs, named+", "+change), shared)
	p.Expect("own", "echo /image/*", "/image/table")
}

func TestComposeSeparatesProjectsWithOneGroup(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	p := e2e.NewComposeProject(t)
	for _, c := range [][2]string{{"shop", "db"}, {"shop_", "web"}} {
		p.Write(c[1]+`: {<<: *box, volumes: ["data:/v"]}`, "data: {x-muster: {scope: shared}}")
		p.Run("-p", c[0], "up")
		p.Expect(c[1], ">/v/"+c[1]+"; echo /v/*", "/v/"+c[1])
	}
	p.Run("-p", "shop_", "down", "--all-volumes")
	p.Expect("db", "echo /v/*", "/v/db")
}

func TestComposeMovesVolumeOnNodeWithData(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c, p := e2e.StartCompany(t), e2e.NewComposeProject(t)
	c.Cloud.CLI("image", "push", e2e.ComposeImage(t))
	p.Write(`db: {<<: *box, volumes: ["data:/v"], deploy: {placement: {constraints: [node.hostname == shop-a]}}}`, "data: {}")
	c.Cloud.CLI("compose", "-f", p.File, "up")
	c.Cloud.CLI("service", "exec", "shop/db", "--", "sh", "-c", ">/v/table")
	c.Cloud.CLI("compose", "-f", p.File, "down")
	for _, name := range []string{"db", "renamed"} {
		p.Write(name+`: {<<: *box, volumes: ["data:/v", "new:/n"]}, web: {<<: *box, volumes: ["new:/n"]}`, "data: {}, new: {}")
		c.Cloud.CLI("compose", "-f", p.File, "up")
		c.Cloud.CLI("service", "exec", "shop/"+name, "--", "cat", "/v/table")
	}
	c.Cloud.CLI("compose", "-f", p.File, "down", "--volumes")
}

func TestComposeUpWorksWhileSecretsAreLocked(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c, p := e2e.StartClusterWith(t, testbed.Config{Nodes: 1, Env: []string{"MUSTER_CLUSTER_NETWORK=on"}}), e2e.NewComposeProject(t)
	n, snapshot := c.AwaitLeader(), p.File+".snapshot"
	t.Setenv("MUSTER_API", n.API())
	e2e.CLI(t, "image", "push", e2e.ComposeImage(t))
	p.Up(`db: {<<: *box, scale: 0, volumes: ["data:/v"]}`, "data: {}")
	e2e.CLI(t, "cluster", "snapshot", "save", "--unencrypted", snapshot)
	n.Kill()
	e2e.NoError(t, os.Rename(n.Dir, n.Dir+"-lost")) // a new machine lacks the key
	n.Name = "new"
	n.CLI("cluster", "snapshot", "restore", snapshot, "--dir", n.Dir, "--confirm", "muster")
	n.MustStart()
	e2e.Await(t, "the image to be pushed again", func() bool {
		_, err := e2e.TryCLI("image", "push", e2e.ComposeImage(t))
		return err == nil
	})
	p.Write(`db: {<<: *box, scale: 0, volumes: ["data:/v"], environment: [V=2]}`, "data: {}")
	if up := e2e.StartCLI(t, "compose", "-f", p.File, "up"); up.Wait() != 0 || !strings.Contains(up.Stderr.String(), "locked") {
		t.Errorf("want a success with a warning, got:\n%s", up.Stderr.String())
	}
}

func TestComposeRejectsUpdateThatLosesUnmountedBind(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	const db = `db: {<<: *box, volumes: ["./seafile:/seafile"]`
	p := e2e.NewComposeProject(t)
	p.Write("db: {<<: *box}", "")
	deployUninspected(p, "muster.compose.revision")
	p.Write(db+"}", "")
	_, err := e2e.TryCLI("compose", "-f", p.File, "up", "--force-recreate")
	if !strings.Contains(fmt.Sprint(err), "would delete the files in /seafile") {
		t.Fatalf("got %v, want a rejection", err)
	}
	e2e.CLI(t, "service", "scale", "/shop/db", "0")
	p.Run("up", "--force-recreate")
	p.Expect("db", ">/seafile/table", "")
	p.Up(db+", environment: [V=3]}", "")
	p.Expect("db", "echo /seafile/*", "/seafile/table")
}

func TestComposeKeepsFilesAfterFailedImageInspection(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	t.Setenv("MUSTER_TOKEN", e2e.StartComposeCluster(t).Token) // root's token is not sent to a proxy
	e2e.CLI(t, "image", "push", e2e.ComposeImageWith(t, "database", "/image"))
	const direct = "127.0.0.1:5050" // in the test's network namespace
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: direct})
	var status atomic.Int32
	failing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/muster/v1/images/volumes" {
			http.Error(w, "inspection failed", int(status.Load()))
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	defer failing.Close()
	const db, changed = "db: {<<: *box, image: database}", "db: {<<: *box, image: database, environment: [V=2]}"
	p := e2e.NewComposeProject(t)
	p.Up("db: {<<: *box}", "")
	t.Setenv("MUSTER_API", failing.URL)
	status.Store(http.StatusUnprocessableEntity)
	p.Reject(db, "no node could inspect database")
	p.Reject("db: {<<: *box}, added: {<<: *box, image: database}", "no node could inspect database")
	p.Run("up", "--dry-run")
	p.Write("db: {<<: *box, image: database, build: .}", "")
	_, err := e2e.TryCLI("compose", "-f", p.File, "up", "--no-build")
	if err == nil || !strings.Contains(err.Error(), "no node could inspect database") {
		t.Fatalf("up with a build: got %v, want a failed inspection", err)
	}
	status.Store(http.StatusForbidden)
	p.Up(db, "")
	status.Store(http.StatusUnprocessableEntity)
	p.Reject(changed, "cannot be inspected")
	p.Up(db, "")
	t.Setenv("MUSTER_API", direct)
	p.Expect("db", ">/running", "")
	p.Reject(changed, "add `volumes: [/image]`")
	p.Up(db, "")
	p.Expect("db", "echo /runn*", "/running")
}
