package releases

import (
	"os"
	"testing"

	"muster/deploy/e2e"
	"muster/isolate/lib/crash"
	"muster/node/migrate"
)

// crashedInCI has the fixtures that together have all old shapes.
var crashedInCI = []string{"format2", "0.4.0", "0.5.0"}

func TestMigrationSurvivesCrashes_Long(t *testing.T) {
	forFixtures(t, crashedInCI, testMigrationWithCrashes)
}

// testMigrationWithCrashes interrupts the migration after each step in turn. It then also finishes the upgrade, after
// which nothing is migrated any more.
func testMigrationWithCrashes(t *testing.T, name string) {
	c := unpack(t, name)
	for _, step := range migrate.Steps() {
		c.crashAfter(step)
	}
	c.startDaemons()
	c.expectContent(everything)

	c.retry("upgrade", "finish", "--yes")
	c.killDaemons()
	c.startDaemons()
	c.expectContent(everything)
	c.expectClusterToWork()
}

// crashAfter starts the daemons, and has each one that runs a step of the migration kill itself afterwards. It then
// kills the others.
func (c *cluster) crashAfter(step string) {
	c.t.Helper()
	for _, m := range c.Machines {
		m.Muster = e2e.OtherBinary(c.t)
		m.Env = []string{crash.Variable + "=" + c.writeShared("crash-"+m.Name, string(crash.Migrated(step)))}
	}
	c.startDaemons()

	// Only a leader migrates the replicated state. A daemon that responds has migrated its directory.
	e2e.Await(c.t, "a crash after the step "+step, func() bool {
		crashed := false
		for _, m := range c.Machines {
			_, err := os.Stat(c.SharedPath("crash-" + m.Name))
			if os.IsNotExist(err) && !m.Running() {
				crashed = true
			} else if m.GetJSON(c.t.Context(), "/version", new(any)) != nil {
				return false
			}
		}
		return crashed
	})
	c.killDaemons()
	for _, m := range c.Machines {
		m.Muster = e2e.Binary
		m.Env = nil
	}
}

func (c *cluster) killDaemons() {
	for _, m := range c.Machines {
		m.Kill()
	}
}
