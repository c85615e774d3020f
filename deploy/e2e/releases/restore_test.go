package releases

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/release/fixture"
)

// expectBackupsToRestore restores a downloaded backup, an encrypted one and one in backup.to.
func (c *cluster) expectBackupsToRestore() {
	c.t.Helper()
	c.deployStateful("/shop/restored")
	c.run("volume", "restore", "/shop/restored", fixture.Shared+"/db.tar.zst")
	saved := c.retry("service", "exec", "/shop/restored", "--", "cat", "data/rows")
	if !strings.HasSuffix(saved, " of db.shop\n") {
		c.t.Fatalf("got the restored data %q, want that of /shop/db", saved)
	}
	if c.hasFile("ledger.tar.zst") {
		c.run("volume", "restore", "/shop/restored", fixture.Shared+"/ledger.tar.zst", "--key-secret", "/shop/backup-key")
		c.expectFile("/shop/restored", "data/rows", "written by task 1 of ledger.shop")
	}

	// The names start with the time, and the schedule may have added a backup since.
	stored, err := filepath.Glob(c.SharedPath("backups/shop_db-0-*.tar.zst"))
	if len(stored) == 0 {
		c.t.Fatalf("the fixture has no backup in backup.to: %v", err)
	}
	c.run("volume", "restore", "/shop/db", filepath.Base(stored[0]), "--index", "1")
	e2e.Await(c.t, "both instances to have the data of the first", func() bool {
		out, err := c.CLI(c.t.Context(), "service", "exec", "/shop/db", "--all", "--", "cat", "data/rows")
		return err == nil && strings.Count(out, saved) == 2
	})
}

func TestSnapshotRestores_Long(t *testing.T) {
	forFixtures(t, allFixtures(t), func(t *testing.T, name string) {
		c := unpack(t, name, fixture.Replacement)
		if c.hasFile("snapshot.age") {
			c.expectSnapshotToRestore("snapshot.age", "--key", fixture.Shared+"/snapshot.key")
		} else {
			c.expectSnapshotToRestore("snapshot")
		}
	})
}

// expectSnapshotToRestore creates a new cluster on the only machine, which has the settings of the lost voter1.
// Commands are repeated, because the daemon restarts to apply the stored profile.
func (c *cluster) expectSnapshotToRestore(file string, flags ...string) {
	c.t.Helper()
	m := c.Machines[0]
	m.Args = []string{"--config", fixture.Shared + "/settings/voter1.yaml"}
	restore := []string{"cluster", "snapshot", "restore", fixture.Shared + "/" + file, "--confirm", "shop"}
	c.run(append(restore, flags...)...)
	c.startDaemons()
	if c.hasFile("secrets.key") {
		c.retry("secret", "key", "import", fixture.Shared+"/secrets.key")
	}

	c.expectListing(c.readListing(), func(v view) bool { return v.inSnapshot })
	if frameworks := c.retry("framework", "list"); !strings.Contains(frameworks, fixture.FrameworkName) {
		c.t.Errorf("the stored framework is missing:\n%s", frameworks)
	}
	if c.hasService("/shop/vault") { // a global service, which prints the secrets
		for lost := range object(c.reportedView("agents")) { // because of the quota, offers wait for them
			e2e.Await(c.t, lost+" to be gone", func() bool {
				_, err := c.CLI(c.t.Context(), "node", "gone", lost)
				// The restart may have interrupted the response to an earlier attempt that succeeded.
				return err == nil || strings.Contains(err.Error(), "has no agent")
			})
		}
		var want string
		for _, line := range list(object(c.reportedView("files"))["vault.shop on voter1"]) {
			want += fmt.Sprintln(line)
		}
		c.awaitOutput(want, "service", "exec", "/shop/vault", "--node", m.Name, "--",
			"sh", "-c", `eval "$SHOW" | LC_ALL=C sort`)
	}
	if c.reportedView("webhooks") != nil {
		c.retry("cluster", "webhook", "test", "ops")
	}
}
