//go:build release

package releases

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/release/fixture"
	"muster/node/migrate"
)

func TestOtherMigrationsSurviveCrashes(t *testing.T) {
	others := slices.DeleteFunc(allFixtures(t), func(name string) bool { return slices.Contains(crashedInCI, name) })
	forFixtures(t, others, testMigrationWithCrashes)
}

// All remaining steps run in one start here, unlike after a series of crashes.
func TestMigrationSurvivesOneCrash(t *testing.T) {
	t.Parallel()
	for _, step := range migrate.Steps() {
		t.Run(step, func(t *testing.T) {
			forFixtures(t, crashedInCI, func(t *testing.T, name string) {
				c := unpack(t, name)
				c.crashAfter(step)
				c.startDaemons()
				c.expectContent(everything)
			})
		})
	}
}

func TestOtherStandbyCopiesRecover(t *testing.T) {
	forFixtures(t, []string{"0.6.0", "0.7.0", "0.4.0-adopted"}, testStandbyCopyRecovers)
}

// The copies of releases before 0.7.0 have no list of their files, until their next pass.
func TestStoredStandbyCopyNamesItsDamageAfterOnePass(t *testing.T) {
	forFixtures(t, []string{"0.5.0", "0.6.0"}, func(t *testing.T, name string) {
		c, started := unpack(t, name), time.Now()
		c.startDaemons()
		e2e.AwaitFor(t, 3*e2e.Timeout, "a pass", func() bool {
			var volumes []struct {
				State string
				Time  time.Time
			}
			e2e.ParseJSON(t, []byte(c.retry("service", "volumes", "/shop/ledger", "-o", "json")), &volumes)
			for _, v := range volumes {
				if v.State == "standby" && v.Time.After(started) {
					return true
				}
			}
			return false
		})

		c.Machines[len(c.Machines)-1].Kill()
		files, err := filepath.Glob(filepath.Join(c.Machines[0].Dir, "agent/volumes/roles/services/shop_ledger*/rows"))
		if len(files) != 1 {
			t.Fatalf("got the files %q, %v, want that of the standby copy", files, err)
		}
		e2e.NoError(t, os.Remove(files[0]))
		c.giveUpWorker()
		c.reject(`rows" is missing`, "volume", "recover", "/shop/ledger")
	})
}

func TestUnencryptedSnapshotRestores(t *testing.T) {
	forFixtures(t, allFixtures(t), func(t *testing.T, name string) {
		unpack(t, name, fixture.Replacement).expectSnapshotToRestore("snapshot")
	})
}
