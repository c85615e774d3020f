package matrix

import (
	"encoding/json"
	"errors"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// The operations in this file return to an earlier state of the data, or of the cluster.

// backUp takes a backup to backup.to, and returns its name.
func (c *cell) backUp() string {
	c.Helper()
	out, _, err := c.cluster.shell(c.Context(), "muster volume backup -o json "+c.target())
	e2e.NoError(c, err)
	var result struct{ Location string }
	e2e.NoError(c, json.Unmarshal([]byte(out), &result))
	return path.Base(result.Location)
}

// expectUndone checks that the data from shop1 has lost exactly the one row that each client has written after a time.
func (c *cell) expectUndone(since time.Time) {
	c.Helper()
	if undone := c.verifyUpTo(since); len(undone) != len(c.from(shop1)) {
		c.Fatalf("the restore has undone %v, want one row in each of %d files", undone, len(c.from(shop1)))
	}
}

func restoreOlderBackup(c *cell) {
	older := c.backUp()
	since := time.Now()
	c.await("a backup with a later name", testbed.Timeout, func() error {
		if c.backUp() == older {
			return errors.New("both are from the same second")
		}
		return nil
	})
	c.write(c.clients) // the mistake
	c.backUp()

	c.run("muster volume restore " + c.target() + " " + older)
	c.expectUndone(since)
}

// restoreIntoNewCluster takes nothing along but one encrypted file and its key.
func restoreIntoNewCluster(c *cell) {
	key, file := filepath.Join(c.cluster.dir, "backup.key"), filepath.Join(c.TempDir(), "download.tar.zst")
	storeKey := "muster secret set key <" + key
	c.runTogether("muster cluster snapshot key "+key, storeKey)
	target := c.target()
	saved := map[*stream][]write{}
	for _, s := range c.from(shop1) {
		saved[s] = slices.Clone(s.written)
	}
	c.whileWriting(func() { c.run("muster volume backup --key-secret /key " + target + " " + file) })
	c.run("muster volume verify --key " + key + " " + c.volume + " " + file)
	c.together(func() (err error) {
		for _, node := range nodes {
			err = errors.Join(err, c.cluster.powerOff(node))
		}
		return err
	})

	c.cluster = c.cluster.successor
	for _, s := range c.clients {
		s.written = nil
	}
	c.runTogether(storeKey)
	c.setUp()
	c.run("muster volume restore --key-secret /key " + target + " " + file)
	for s, writes := range saved {
		if replaced := absent(s.written, c.read(s)[0].rows); len(replaced) != len(s.written) {
			c.Errorf("%s still has rows from before the restore", s.name)
		}
		s.written = writes
	}
	c.verify(c.clients)
}

// restoreSnapshotAfterRecovery gives the leader records in which the data is still on shop1, where an outdated copy
// returns. The application must continue on the recovered data, also after a restart.
func restoreSnapshotAfterRecovery(c *cell) {
	snapshot := filepath.Join(c.cluster.dir, "snapshot")
	c.awaitStandby(time.Time{})
	c.runTogether("muster cluster snapshot save --unencrypted " + snapshot)
	c.failOver(c.loseShop1(c.cluster.powerOff))
	recovered := c.awaitCopies("live", "after the recovery", testbed.Timeout, slices.Clone)

	c.together(func() error {
		leader := c.cluster.machine(hq1)
		if err := leader.Node.Stop(); err != nil {
			return err
		}
		if _, err := leader.TryAsRoot("cluster", "snapshot", "restore", snapshot, "--confirm", "muster"); err != nil {
			return err
		}
		return errors.Join(leader.Node.Start(), c.cluster.powerOn(shop1), c.cluster.awaitAllNodes())
	})
	c.runTogether("muster cluster recovery")
	c.resolveConflicts(recovered)
	c.verify(c.clients)
	update(c)
}

// resolveConflicts chooses some copies in the workload's conflicts, and discards the others. shop1 restarts its tasks
// when it boots, so the leader cannot know which data the user wants.
func (c *cell) resolveConflicts(wanted []volumeCopy) {
	c.Helper()
	c.await("the end of the conflicts", commandTimeout, func() error {
		out, _, err := c.cluster.shell(c.Context(), "muster cluster recovery -o json")
		e2e.NoError(c, err)
		var report struct {
			Differences []struct{ ID, Kind, What string }
		}
		e2e.NoError(c, json.Unmarshal([]byte(out), &report))

		var command string
		for _, d := range report.Differences {
			if d.Kind == "node" {
				return errors.New(d.What)
			}
			if d.Kind != "conflict" || !strings.Contains(d.What, c.group) {
				continue
			}
			if slices.ContainsFunc(wanted, func(v volumeCopy) bool { return strings.Contains(d.What, v.Name) }) {
				command = "confirm " + d.ID
				break
			}
			command = "discard " + d.ID
		}
		if command == "" {
			return nil
		}
		c.run("muster cluster recovery " + command)
		return errors.New("a decision can change the other conflicts")
	})
}
