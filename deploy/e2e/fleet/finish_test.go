//go:build release

package fleet

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
	releases "muster/deploy/release"
	"muster/node/fleet/release/releasetest"
	"muster/offers/registry/gate"
)

func TestUpgradeCanBeRolledBackUntilItIsFinished(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	last := e2e.Release(t, releases.Last)
	c := newUpgradeClusterOf(t, 4, last)
	admin := c.nodes[0]
	admin.Node.Muster = e2e.Binary // only the CLI; the daemon restarts itself
	tarball, version := releaseOf(t, e2e.Binary)
	c.underTraffic(func() {
		defer e2e.WriteSteadily(t, writeFile(t, "value", "x"), func(args ...string) (string, error) {
			out, err := c.nodes[1].TryAsRoot(args...)
			return string(out), err
		})()
		c.runRollout("upgrade", tarball)
		c.awaitHealthy(version)
		e2e.Await(t, "the notice", func() bool { return strings.Contains(string(admin.AsRoot("status")), "is not finished") })
		c.doDailyOperations()
		stored := c.listStoredObjects()

		c.runRollout("rollout", "rollback", "upgrade")
		c.awaitHealthy(releases.Last)
		if got := c.listStoredObjects(); got != stored {
			t.Errorf("the last release lists\n%s\ninstead of\n%s", got, stored)
		}
		admin.AsRoot("job", "start", "report", "--wait")

		c.runRollout("upgrade", tarball)
		c.awaitHealthy(version)
		t.Logf("%s", admin.AsRoot("upgrade", "finish", "--dry-run"))
		admin.AsRoot("rollout", "rollback", "upgrade", "--dry-run")
		admin.AsRoot("upgrade", "finish")
		c.expectRejected("has finished the upgrade", "rollout", "rollback", "upgrade")
		c.expectRejected("cannot read the cluster's data", "upgrade", "--allow-downgrade", writeLastRelease(t, last))
		c.awaitHealthy(version)
		e2e.Await(t, "the notices to end", func() bool {
			return !strings.Contains(string(admin.AsRoot("status")), "muster upgrade finish")
		})
		if got := c.listStoredObjects(); got != stored {
			t.Errorf("after the upgrade, the cluster lists\n%s\ninstead of\n%s", got, stored)
		}
	})
}

func TestLeaderOfTheLastReleaseCannotFinishTheUpgrade(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c := newUpgradeClusterOf(t, 4, e2e.Release(t, releases.Last))
	c.nodes[0].Node.Muster = e2e.Binary // only the CLI
	tarball, version := releaseOf(t, e2e.Binary)
	c.runRollout("upgrade", tarball, "--node", c.nodes[3].Name)
	c.expectRejected("the leader still runs", "upgrade", "finish")
	c.nodes[1].AsRoot("upgrade", "finish") // with the last release's CLI

	c.runRollout("upgrade", tarball)
	c.awaitHealthy(version)
	c.runRollout("rollout", "rollback", "upgrade")
	c.awaitHealthy(releases.Last)
}

func writeLastRelease(t *testing.T, program string) string {
	binary, err := os.ReadFile(program)
	e2e.NoError(t, err)
	tarball, err := releasetest.TarballOfPreviousFormat(gate.PreviousRelease, binary)
	e2e.NoError(t, err)
	return writeFile(t, "last.tar.gz", string(tarball))
}

func writeFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	e2e.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	return path
}

// doDailyOperations leaves no task running, because withServices compares the tasks.
func (c *upgradeCluster) doDailyOperations() {
	t := c.t
	service := func(v int) string {
		return writeFile(t, "db.yaml", fmt.Sprintf(`{id: /db, cpus: 0.1, mem: 32, cmd: "date >>data/starts; exec tail -f /dev/null",
  env: {V: v%d}, container: {volumes: [{containerPath: data, mode: RW, persistent: {size: 8}}]}}`, v))
	}
	for _, command := range [][]string{
		{"user", "add", "dana", "--role", "deployer", "--group", "/shop"},
		{"group", "set", "/shop", "--egress", "none"},
		{"secret", "set", "password", "--from-file", writeFile(t, "password", "first")},
		{"service", "run", service(1)},
		{"service", "run", service(2)},
		{"volume", "backup", "/db", filepath.Join(t.TempDir(), "db.tar.zst")},
		{"service", "scale", "/db", "0"},
		{"job", "run", writeFile(t, "job.yaml", `{id: report, run: {cpus: 0.1, mem: 32, cmd: "true"}}`)},
		{"job", "start", "report", "--wait"},
		{"node", "set", c.nodes[3].Name, "--label", "country=no"},
		{"node", "settings", "set", "shops", "--with-label", "country=no", "gc_delay=1h"},
		{"node", "restart", "--all"},
		{"cluster", "snapshot", "save", "--unencrypted", filepath.Join(t.TempDir(), "snapshot")},
	} {
		c.runRollout(command...)
	}
	c.awaitHealthy("")
}

// listStoredObjects returns the first column of the lists that doDailyOperations adds to.
func (c *upgradeCluster) listStoredObjects() string {
	var names []string
	for _, noun := range []string{"user", "group", "secret", "service", "job", "volume", "node settings"} {
		for line := range strings.Lines(string(c.nodes[0].AsRoot(append(strings.Fields(noun), "list")...))) {
			name, _, _ := strings.Cut(line, " ")
			names = append(names, noun+" "+name)
		}
	}
	return strings.Join(names, "\n")
}

// expectRejected runs a command as a dry run and for real.
func (c *upgradeCluster) expectRejected(reason string, args ...string) {
	c.t.Helper()
	for _, command := range [][]string{slices.Concat(args, []string{"--dry-run"}), args} {
		if _, err := c.nodes[0].TryAsRoot(command...); !strings.Contains(fmt.Sprint(err), reason) {
			c.t.Errorf("%q: got %v, want %q", command, err, reason)
		}
	}
}
