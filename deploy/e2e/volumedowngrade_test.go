//go:build release

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e/cluster"
)

// switchBinary restarts all daemons with another binary. If snapshot is not empty, that binary restores it first.
func (l *ledger) switchBinary(program, snapshot string) {
	l.t.Helper()
	for _, d := range l.nodes {
		noError(l.t, d.Stop())
		d.Muster = program
	}
	if d := l.nodes[0]; snapshot != "" {
		_, err := d.Run(l.t.Context(), "snapshot", "restore", snapshot, "--dir", d.Dir, "--confirm", "muster")
		noError(l.t, err)
	}
	for _, d := range l.nodes {
		d.start()
	}
	l.settled()
}

func TestRollbackDoesNotStartOnPreviousVolume(t *testing.T) {
	l, earlier, snapshot := &ledger{t: t, shared: t.TempDir()}, earlierMuster(t), filepath.Join(t.TempDir(), "snapshot")
	l.testCluster = clusterOf(t, cluster.Config{
		Nodes: 2, Voters: 1, Muster: earlier, Args: []string{"--host-path-volumes", l.shared},
	})
	l.settled().runService(strings.Replace(ledgerService, "SHARED", l.shared, 1))
	l.awaitWrites()
	_, err := l.nodes[0].Run(t.Context(), "snapshot", "save", snapshot, "--api", l.api())
	noError(t, err)
	l.switchBinary(built(t), "")
	l.run("service", "move", "db", "--to", l.otherThan(l.host()).Name)
	l.expectNoLoss("the move")
	l.switchBinary(earlier, snapshot)
	l.awaitOutput("has been replaced", "service", "show", "db")
	l.run("service", "attach", "db", l.volumes("orphaned")[0].InstanceID, "0")
	l.awaitOutput("1/1", "service", "list")
	l.expectNoLoss("the rollback")
}

func TestDowngradeDoesNotExposeTrashOfWholeDisk(t *testing.T) {
	l := newWholeDiskLedger(t)
	l.run("service", "stop", "db", "--wipe")
	l.awaitVolumes(1, "trashed")
	l.switchBinary(earlierMuster(t), "")
	l.run("service", "run", "--detach", l.file(l.definition))
	await(t, "the disk to be rejected", func() bool {
		log, err := os.ReadFile(l.nodes[0].Log)
		return err == nil && strings.Contains(string(log), "the disk holds deleted volumes")
	})
	l.switchBinary(built(t), "")
	l.expectStart("db", 2, false)
	l.awaitVolumes(1, "trashed")
}
