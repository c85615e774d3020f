//go:build release

package compose

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/release"
	"muster/deploy/testbed"
)

const (
	upgradedServices = `
		seed: {image: box, command: [sh, -c, "echo x >>/s/runs"], volumes: ["both:/s"], network_mode: host},
		db: {<<: *box, volumes: ["own:/v", "both:/s"], depends_on: {seed: {condition: service_completed_successfully}}},
		web: {<<: *box, tmpfs: [/run], ports: ["53:53/udp"], depends_on: [db]}`
	upgradedVolumes = "own: {}, both: {}"
)

// upgrade is a node that has deployed a project with the last release.
type upgrade struct {
	e2e.ComposeProject
	cluster *e2e.Cluster
	last    string // the binary
	tasks   string // the IDs with which the project started
}

// deployWithLastRelease deploys a project with the given top-level x-muster, and then removes that from its file.
func deployWithLastRelease(t *testing.T, last, extension string) *upgrade {
	t.Helper()
	u := &upgrade{ComposeProject: e2e.NewComposeProject(t), cluster: e2e.StartClusterWith(t, e2e.ComposeConfig(last))}
	u.last = last
	e2e.CLI(t, "image", "push", e2e.ComposeImage(t))
	u.Write(strings.ReplaceAll(upgradedServices, "\t", " "), upgradedVolumes)
	e2e.NoError(t, os.WriteFile(u.File+".edition", []byte("x-muster: {"+extension+"}"), 0o644))
	u.runLast("-f", u.File+".edition", "up")
	u.Expect("db", ">/v/table >/outside", "")
	u.tasks = u.Run("ps", "--all", "--quiet")
	return u
}

func (u *upgrade) runLast(args ...string) {
	u.T.Helper()
	_, err := testbed.Run(u.T.Context(), u.last, append([]string{"compose", "-f", u.File}, args...)...)
	e2e.NoError(u.T, err)
}

func (u *upgrade) restartDaemon(binary string) {
	u.T.Helper()
	n := u.cluster.Nodes[0]
	n.Kill()
	n.Muster = binary
	n.MustStart()
	u.cluster.AwaitLeader()
	e2e.Await(u.T, "the node to report its containers", func() bool {
		_, err := e2e.TryCLI("compose", "-f", u.File, "exec", "-T", "db", "sh", "-c", ":")
		return err == nil
	})
}

// expectSameContainers also fails if the one-time job has run again.
func (u *upgrade) expectSameContainers(after string) {
	u.T.Helper()
	if got := u.Run("ps", "--all", "--quiet"); got != u.tasks {
		u.T.Fatalf("after %s: got the tasks\n%swant\n%s", after, got, u.tasks)
	}
	u.Expect("db", "cat /s/runs; echo /outsid*", "x /outside")
}

func (u *upgrade) expectRejection(args ...string) {
	u.T.Helper()
	_, err := e2e.TryCLI(append([]string{"compose", "-f", u.File}, args...)...)
	if !strings.Contains(fmt.Sprint(err), "`muster compose up --force-recreate") {
		u.T.Fatalf("%s: got %v, want a rejection", args, err)
	}
}

func TestComposeUpRestartsNothingWithEitherRelease(t *testing.T) {
	last := e2e.Release(t, release.Last)
	if e2e.RerunIsolated(t) {
		return
	}
	u := deployWithLastRelease(t, last, "")
	const onlyLabel = "~ /shop/web\n    + labels.muster.compose.docker-restrictions: \"true\"\n" // for its tmpfs
	if _, err := e2e.TryCLI("compose", "-f", u.File, "up"); !strings.Contains(fmt.Sprint(err), "upgrade") {
		t.Errorf("with the last release's leader: got %v, want the advice to upgrade", err)
	}

	u.restartDaemon(e2e.Binary)
	const migratedPort = "    - publish[0].nodes: \"all\"\n" // the upgrade keeps it open until the next up
	for _, want := range []string{onlyLabel + migratedPort, onlyLabel} {
		if plan := u.Run("up", "--dry-run"); plan != want {
			t.Errorf("got the plan:\n%s", plan)
		}
		u.Run("up")
		u.expectSameContainers("up")
		u.runLast("up")
		u.expectSameContainers("the last release's up")
	}
}

func TestComposeRecreatesOutdatedProjectOnlyOnRequest(t *testing.T) {
	last := e2e.Release(t, release.Last)
	if e2e.RerunIsolated(t) {
		return
	}
	u := deployWithLastRelease(t, last, "edition: 1")
	const resolve = "lookup db"
	virtualIP := u.Run("exec", "-T", "web", "sh", "-c", resolve)
	resolvesToVIP := func() bool { return u.Run("exec", "-T", "web", "sh", "-c", resolve) == virtualIP }

	for _, daemon := range []string{e2e.Binary, last} {
		u.restartDaemon(daemon)
		if shown := string(e2e.CLI(t, "service", "show", "/shop/web", "-o", "json")); !strings.Contains(shown,
			"muster.compose.endpoint-mode") || strings.Contains(shown, `"publish"`) {
			t.Fatalf("with %s: the definition is not migrated: %s", daemon, shown)
		}
		u.expectSameContainers("the start of " + daemon)
	}
	u.runLast("up")
	u.expectSameContainers("the last release's up")

	u.restartDaemon(e2e.Binary)
	u.expectRejection("up")
	u.expectRejection("up", "--force-recreate", "web")
	u.expectRejection("run", "db", "sh", "-c", ":")
	u.Run("up", "--dry-run")
	u.Run("up", "--no-recreate")
	u.expectSameContainers("the rejected commands")

	u.Run("stop")
	u.Run("start")
	u.Run("restart")
	u.Expect("db", "cat /s/runs; echo /outsid*", "x /outside")
	if !resolvesToVIP() {
		t.Error("after a restart, the name does not resolve to the virtual IP")
	}

	u.Run("up", "--force-recreate", "--no-deps", "web")
	u.expectRejection("up")
	u.Run("up", "--force-recreate", "db", "seed")
	u.Expect("db", "cat /s/runs; echo /v/* /outsid*", "x x /v/table /outsid*")
	e2e.Await(t, "the name to resolve to the container", func() bool { return !resolvesToVIP() })
	if plan := u.Run("up", "--dry-run"); plan != "no changes\n" {
		t.Errorf("got the plan:\n%s", plan)
	}
}
