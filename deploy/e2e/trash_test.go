package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e/cluster"
	"muster/isolate/isolatetest"
)

type listedVolume struct {
	Kind, ID, Node, Lineage, State, Entry string
	Instance                              string `json:"instance_id"`
}

// awaitVolumes waits until `muster volume list` shows n volumes in a state, and returns them.
func (l *ledger) awaitVolumes(n int, state string) (found []listedVolume) {
	l.t.Helper()
	await(l.t, "volumes in the state "+state, func() bool {
		var all struct{ Volumes []listedVolume }
		parse(l.t, []byte(l.run("volume", "list", "-o", "json")), &all)
		found = slices.DeleteFunc(all.Volumes, func(v listedVolume) bool { return v.State != state })
		return len(found) == n
	})
	return found
}

func TestDeletedVolumesCanBeUndeleted_Long(t *testing.T) {
	t.Parallel()
	l := newLedger(t, 2)
	first := l.lastAck()
	l.run("service", "move", "db", "--to", l.otherThan(l.host()).Name)
	l.run("service", "move", "db", "--confirm")
	old, moved := l.awaitVolumes(1, "trashed")[0], l.lastAck()

	l.definition += "  - {containerPath: files, mode: RW, groupVolume: files}\n"
	l.runService(l.definition)
	l.reject("is in use", "volume", "rm", "/files")
	current := l.volumes("in use")[0]
	l.run("service", "stop", "db", "--wipe")
	l.run("volume", "rm", "/files")
	l.awaitVolumes(3, "trashed")
	t.Log(l.run("volume", "list"))
	l.reject("name one of them", "volume", "undelete", "db")
	l.run("volume", "undelete", "/files")
	t.Log(l.run("volume", "undelete", strings.TrimPrefix(current.InstanceID, "db.instance-")[:8]))
	l.runService(l.definition)
	l.expectNoLoss("stop --wipe and undelete")

	advice := strings.Split(l.run("volume", "undelete", old.Entry), "`")[1]
	l.run(strings.Fields(advice)[1:]...)
	await(t, "the attached volume", func() bool { return len(l.awaitWrites()) > 0 })
	l.expectRewind("undelete and attach", first, moved)

	l.run("service", "wipe", "db", current.InstanceID)
	kept := l.awaitVolumes(1, "trashed")[0]
	l.run("service", "stop", "db", "--wipe", "--erase")
	l.awaitVolumes(0, "wiping")
	if left := l.awaitVolumes(1, "trashed")[0]; left != kept {
		t.Errorf("after --erase, the trash holds %v, want only the earlier entry %v", left, kept)
	}
	l.reject("add --erase", "volume", "rm", kept.Entry)
	l.run("volume", "rm", kept.Entry, "--erase")
	l.reject("add --node", "volume", "rm", "/files")
	l.run("volume", "rm", "/files", "--node", old.Node, "--erase")
	l.awaitVolumes(0, "trashed")
}

func TestWipeFreesAFullNode_Long(t *testing.T) {
	t.Parallel()
	isolatetest.NeedRoot(t)
	top := t.TempDir()
	dir := filepath.Join(top, "node2")
	noError(t, os.Mkdir(dir, 0o755))
	isolatetest.SmallDisk(t, dir, "size=64m,mode=755")
	l := &ledger{t: t, shared: t.TempDir()}
	l.testCluster = clusterOf(t, cluster.Config{Nodes: 2, Dir: top, Args: []string{"--host-path-volumes", l.shared}})
	l.settled()
	l.run("deactivate", "node1")
	l.runService(strings.Replace(ledgerService, "SHARED", l.shared, 1))
	l.awaitWrites()
	before := l.awaitVolumes(1, "in use")[0]
	fill(t, dir)
	await(t, "the full disk to be reported", func() bool {
		return strings.Contains(l.run("agents", "-o", "json"), "is full")
	})
	l.run("service", "wipe", "db", "0")
	if after := l.awaitVolumes(1, "in use")[0]; after.ID == before.ID {
		t.Errorf("the service still has the volume %s", after.ID)
	}
}
