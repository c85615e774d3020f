//go:build release

package e2e

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"muster/deploy/e2e/cluster"
	"muster/isolate/isolatetest"
)

// A user who is limited to the project's group takes over a project that the last release has deployed.
func TestComposeAdoptsProjectOfLastRelease(t *testing.T) {
	earlier := earlierMuster(t)
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	startComposeCluster(t)
	output(t, "image", "push", composeImageWith(t, "database", "/image"))
	const (
		db   = `db: {<<: *box, image: database, volumes: ["pg17:/v", /a, "./seafile:/seafile", "./files/db:/b", "both:/s"]}`
		rest = `, backup: {<<: *box, volumes: ["./files:/files", "both:/s", "outside:/o"]}, ` +
			`cache: {<<: *box, volumes: ["own:/v"]}, ` +
			`seed: {image: box, command: [sh, -c, "echo x >>/s/runs"], volumes: ["both:/s"], deploy: {mode: replicated-job}}`
		volumes = "pg15: {}, pg17: {}, both: {}, own: {}, outside: {external: true}"
	)
	p := newComposeProject(t)
	for _, version := range []string{"pg15", "pg17"} {
		p.write(strings.Replace(db, "pg17", version, 1)+rest, volumes)
		_, err := cluster.Run(t.Context(), earlier, "compose", "-f", p.file, "up")
		noError(t, err)
		p.expect("db", ">/v/"+version+" >/a/file >/b/file >/running", "")
	}
	p.expect("backup", ">/o/file >/running", "")
	p.expect("cache", ">/v/file >/running", "")
	admin := strings.TrimSpace(string(output(t, "user", "add", "alice", "--role", "admin")))
	t.Setenv("MUSTER_TOKEN", admin)
	deployer := strings.TrimSpace(string(output(t, "user", "add", "ci", "--role", "deployer", "--group", "/shop")))
	asDeployer := func(do func()) {
		t.Setenv("MUSTER_TOKEN", deployer)
		defer t.Setenv("MUSTER_TOKEN", admin)
		do()
	}

	asDeployer(func() { p.up(db+rest, volumes) })
	for _, service := range []string{"db", "backup", "cache"} {
		p.expect(service, "echo /runn*", "/running")
	}
	p.expect("db", "cat /s/runs", "x")

	asDeployer(func() { p.run("down", "--volumes") })
	await(t, "the volume of the deleted service to reach the trash", func() bool {
		return strings.Count(string(output(t, "volume", "list")), "trashed") == 4
	})
	output(t, "volume", "undelete", "shop")
	asDeployer(func() { p.up(db+rest+`, old: {<<: *box, volumes: ["pg15:/v"]}`, volumes) })
	p.expect("db", "echo /v/* /a/* /b/* /imag* /seaf*; cat /s/runs", "/v/pg17 /a/file /b/file /image /seafile x x")
	p.expect("old", "echo /v/*", "/v/pg15")
	p.expect("backup", "echo /o/*", "/o/file")
	p.expect("cache", "echo /v/*", "/v/file")
}

func TestComposeKeepsImageVolumesOfReplicas(t *testing.T) {
	earlier := earlierMuster(t)
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	startComposeCluster(t)
	output(t, "image", "push", composeImageWith(t, "database", "/image"))
	file := func(version string) string {
		common := "<<: *box, image: database, environment: [V=" + version + "], " +
			`command: [sh, -c, 'echo -n $$V >>/image/v; echo "<$$(cat /image/v)>"; trap exit TERM; sleep 9999 & wait']`
		return "two: {" + common + ", scale: 2}, all: {" + common + ", deploy: {mode: global}, depends_on: [two]}"
	}
	p := newComposeProject(t)
	expectInAll := func(want string) {
		t.Helper()
		await(t, "all containers to print "+want, func() bool { return strings.Count(p.run("logs"), want) == 3 })
	}
	p.write(file("1"), "")
	_, err := cluster.Run(t.Context(), earlier, "compose", "-f", p.file, "up")
	noError(t, err)
	p.up(file("1"), "")
	expectInAll("<>") // a restart would have added the volume
	p.reject(file("2"), "add `volumes: [/image]`")
	expectInAll("<>")
	p.up(strings.ReplaceAll(file("2"), "image: database", "image: database, volumes: [/image]"), "")
	p.up(file("3"), "")
	expectInAll("<23>")
	p.run("down")
	p.up(file("4"), "")
	expectInAll("<234>")
	p.run("down", "--volumes")
	p.up(file("5"), "")
	expectInAll("<5>")
}

func TestComposeRejectsUpdateThatLosesImageVolume(t *testing.T) {
	earlier := earlierMuster(t)
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	startComposeCluster(t)
	output(t, "image", "push", composeImageWith(t, "database", "/image"))
	file := func(first, own string) string {
		return "first: {<<: *box, image: database, deploy: {update_config: {order: start-first}}, " + first + "}, " +
			"own: {<<: *box, image: database, " + composeOwnVolume + ", " + own + "}"
	}
	const change, named, shared = "environment: [V=2]", `volumes: ["data:/image"]`, "data: {x-muster: {scope: shared}}"
	const tmpfs = "tmpfs: [/image]"
	p := newComposeProject(t)
	p.write(file("", ""), "")
	_, err := cluster.Run(t.Context(), earlier, "compose", "-f", p.file, "up")
	noError(t, err)
	p.expect("own", ">/running", "")
	p.reject(file(change, ""), "copy them out")
	p.reject(file("", change), "copy them out")
	p.reject(file("x-muster: {shutdownDelaySeconds: 0, constraints: [[hostname, IS, other]]}", ""), "copy them out")
	p.up(file("", ""), "")
	p.up(file(tmpfs, ""), "")
	p.expect("own", "echo /runn*", "/running")
	p.up(file(tmpfs, named), shared)
	p.expect("own", ">/image/table", "")
	p.up(file(tmpfs, named+", "+change), shared)
	p.expect("own", "echo /image/*", "/image/table")
}

func TestComposeSeparatesProjectsWithOneGroup(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	startComposeCluster(t)
	p := newComposeProject(t)
	for _, c := range [][2]string{{"shop", "db"}, {"shop_", "web"}} {
		p.write(c[1]+`: {<<: *box, volumes: ["data:/v"]}`, "data: {x-muster: {scope: shared}}")
		p.run("-p", c[0], "up")
		p.expect(c[1], ">/v/"+c[1]+"; echo /v/*", "/v/"+c[1])
	}
	p.run("-p", "shop_", "down", "--all-volumes")
	p.expect("db", "echo /v/*", "/v/db")
}

func TestComposeDownKeepsVolumesOnLastRelease(t *testing.T) {
	earlier := earlierMuster(t)
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	startComposeClusterOf(t, earlier)
	const services, volumes = `db: {<<: *box, volumes: ["own:/v", "both:/s"]}, web: {<<: *box, volumes: ["both:/s"]}`,
		"own: {}, both: {}"
	p := newComposeProject(t)
	p.up(services, volumes)
	p.expect("db", ">/v/file >/s/file", "")
	down := begin(t, "compose", "-f", p.file, "down", "--volumes")
	if down.exit() != 1 || !strings.Contains(down.err.String(), "Upgrade them") {
		t.Errorf("want a failure with a remedy, got:\n%s", down.err.String())
	}
	p.up(services, volumes)
	p.expect("db", "echo /v/* /s/*", "/v/file /s/file")
	_, err := cluster.Run(t.Context(), earlier, "compose", "-f", p.file, "down", "--volumes")
	noError(t, err)
	p.up(services, volumes)
	p.expect("db", "echo /v/* /s/*", "/v/* /s/*")
}

func TestComposeMovesVolumeOnNodeWithData(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	c, p := newCompany(t), newComposeProject(t)
	c.cloud.must("image", "push", composeImage(t))
	p.write(`db: {<<: *box, volumes: ["data:/v"], deploy: {placement: {constraints: [node.hostname == shop-a]}}}`, "data: {}")
	c.cloud.must("compose", "-f", p.file, "up")
	c.cloud.must("exec", "shop/db", "--", "sh", "-c", ">/v/table")
	c.cloud.must("compose", "-f", p.file, "down")
	for _, name := range []string{"db", "renamed"} {
		p.write(name+`: {<<: *box, volumes: ["data:/v", "new:/n"]}, web: {<<: *box, volumes: ["new:/n"]}`, "data: {}, new: {}")
		c.cloud.must("compose", "-f", p.file, "up")
		c.cloud.must("exec", "shop/"+name, "--", "cat", "/v/table")
	}
	c.cloud.must("compose", "-f", p.file, "down", "--volumes")
}

func TestComposeUpWorksWhileSecretsAreLocked(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	c, p := clusterOf(t, cluster.Config{Nodes: 1, Env: []string{"MUSTER_CLUSTER_NETWORK=on"}}), newComposeProject(t)
	n, snapshot := c.settled(), p.file+".snapshot"
	t.Setenv("MUSTER_API", n.API())
	output(t, "image", "push", composeImage(t))
	p.up(`db: {<<: *box, scale: 0, volumes: ["data:/v"]}`, "data: {}")
	output(t, "cluster", "snapshot", "save", snapshot)
	n.Kill()
	noError(t, os.Rename(n.Dir, n.Dir+"-lost")) // a new machine lacks the key
	n.Name = "new"
	n.muster("cluster", "snapshot", "restore", snapshot, "--dir", n.Dir, "--confirm", "muster")
	start(t, n)
	await(t, "the image to be pushed again", func() bool {
		_, err := command("image", "push", composeImage(t))
		return err == nil
	})
	p.write(`db: {<<: *box, scale: 0, volumes: ["data:/v"], environment: [V=2]}`, "data: {}")
	if up := begin(t, "compose", "-f", p.file, "up"); up.exit() != 0 || !strings.Contains(up.err.String(), "locked") {
		t.Errorf("want a success with a warning, got:\n%s", up.err.String())
	}
}

func TestComposeRejectsUpdateThatLosesUnmountedBind(t *testing.T) {
	earlier := earlierMuster(t)
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	startComposeCluster(t)
	const db = `db: {<<: *box, volumes: ["./seafile:/seafile"]`
	p := newComposeProject(t)
	p.write(db+"}", "")
	_, err := cluster.Run(t.Context(), earlier, "compose", "-f", p.file, "up")
	noError(t, err)
	p.reject(db+", environment: [V=2]}", "would delete the files in /seafile")
	output(t, "service", "scale", "/shop/db", "0")
	p.up(db+", environment: [V=2]}", "")
	p.expect("db", ">/seafile/table", "")
	p.up(db+", environment: [V=3]}", "")
	p.expect("db", "echo /seafile/*", "/seafile/table")
}

func TestComposeKeepsFilesAfterFailedImageInspection(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	startComposeCluster(t)
	output(t, "image", "push", composeImageWith(t, "database", "/image"))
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
	p := newComposeProject(t)
	p.up("db: {<<: *box}", "")
	t.Setenv("MUSTER_API", failing.URL)
	status.Store(http.StatusUnprocessableEntity)
	p.reject(db, "no node could inspect database")
	p.reject("db: {<<: *box}, added: {<<: *box, image: database}", "no node could inspect database")
	p.run("plan")
	p.write("db: {<<: *box, image: database, build: .}", "")
	_, err := command("compose", "-f", p.file, "up", "--no-build")
	if err == nil || !strings.Contains(err.Error(), "no node could inspect database") {
		t.Fatalf("up with a build: got %v, want a failed inspection", err)
	}
	status.Store(http.StatusForbidden)
	p.up(db, "")
	status.Store(http.StatusUnprocessableEntity)
	p.reject(changed, "cannot be inspected")
	p.up(db, "")
	t.Setenv("MUSTER_API", direct)
	p.expect("db", ">/running", "")
	p.reject(changed, "add `volumes: [/image]`")
	p.up(db, "")
	p.expect("db", "echo /runn*", "/running")
}
