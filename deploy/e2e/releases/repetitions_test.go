//go:build release

package releases

import (
	"slices"
	"testing"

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

func TestUnencryptedSnapshotRestores(t *testing.T) {
	forFixtures(t, allFixtures(t), func(t *testing.T, name string) {
		unpack(t, name, fixture.Replacement).expectSnapshotToRestore("snapshot")
	})
}
