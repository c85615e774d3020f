//go:build release

package volumes

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/release"
	"muster/deploy/testbed"
)

// switchBinary restarts all daemons with another binary. If snapshot is not empty, that binary restores it first.
func (l *ledger) switchBinary(program, snapshot string) {
	l.t.Helper()
	for _, d := range l.Nodes {
		e2e.NoError(l.t, d.Stop())
		d.Muster = program
	}
	if d := l.Nodes[0]; snapshot != "" {
		_, err := d.Run(l.t.Context(), "cluster", "snapshot", "restore", snapshot, "--dir", d.Dir, "--confirm", "muster")
		e2e.NoError(l.t, err)
	}
	for _, d := range l.Nodes {
		d.MustStart()
	}
	l.AwaitLeader()
}

func TestRollbackDoesNotStartOnPreviousVolume(t *testing.T) {
	t.Parallel()
	l, earlier, snapshot := &ledger{t: t, shared: t.TempDir()}, e2e.Release(t, release.Format3), filepath.Join(t.TempDir(), "snapshot")
	l.Cluster = e2e.StartUnsecuredCluster(t, testbed.Config{
		Nodes: 2, Voters: 1, Muster: earlier, Args: []string{"--host-path-volumes", l.shared},
	})
	l.AwaitLeader().RunService(strings.Replace(ledgerService, "SHARED", l.shared, 1))
	l.awaitWrites()
	_, err := l.Nodes[0].Run(t.Context(), "cluster", "snapshot", "save", snapshot, "--api", l.api())
	e2e.NoError(t, err)
	l.switchBinary(e2e.Binary, "")
	l.run("service", "move", "db", "--to", l.otherThan(l.host()).Name)
	l.expectNoLoss("the move")
	l.switchBinary(earlier, snapshot)
	l.awaitOutput("has been replaced", "service", "show", "db")
	l.run("volume", "recover", l.volumes("orphaned")[0].InstanceID, "--index", "0")
	l.awaitOutput("1/1", "service", "list")
	l.expectNoLoss("the rollback")
}

func TestDowngradeDoesNotExposeTrashOfWholeDisk(t *testing.T) {
	t.Parallel()
	l := newWholeDiskLedger(t, e2e.StartUnsecuredCluster)
	l.run("service", "rm", "db", "--wipe")
	l.awaitVolumes(1, "trashed")
	l.switchBinary(e2e.Release(t, release.Format3), "")
	l.run("service", "run", "--wait=false", l.file(l.definition))
	e2e.Await(t, "the disk to be rejected", func() bool {
		log, err := os.ReadFile(l.Nodes[0].Log)
		return err == nil && strings.Contains(string(log), "the disk holds deleted volumes")
	})
	l.switchBinary(e2e.Binary, "")
	e2e.ExpectStart(t, l.shared, "db", 2, false)
	l.awaitVolumes(1, "trashed")
}
