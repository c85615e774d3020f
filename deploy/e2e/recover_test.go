package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/node/client"
	"muster/offers/mesos"
)

// Two of three voters are lost, and an operator recovers the cluster from the third. A lost voter that returns later
// joins the recovered cluster.
func TestStateIsRecoveredAfterQuorumLoss_Long(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.settled()
	saved := filepath.Join(t.TempDir(), "registry")
	leader.muster("weight", "set", "web", "3", "--api", leader.API())
	c.nodes[1].muster("snapshot", "save", saved, "--api", c.nodes[1].API())
	if info, err := os.Stat(saved); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("saved: %v %v", info.Mode(), err)
	}
	last := c.nodes[2]
	f := subscribe(t, last, client.Protobuf, nil)
	f.launchAt(last.IP, "survivor", "sleep 1000")
	f.in(mesos.TaskState_TASK_RUNNING, "survivor")
	if _, err := command("recover", "--dir", last.Dir); err == nil || !strings.Contains(err.Error(), "already running") {
		t.Errorf("recover while the daemon runs: got %v, want an error", err)
	}
	for _, d := range c.nodes {
		d.Kill()
	}
	if _, err := command("recover", "--dir", last.Dir, "--confirm", "other"); err == nil || !strings.Contains(err.Error(), "does not match the cluster name") {
		t.Errorf("recover with another cluster's name: got %v, want an error", err)
	}
	if text := string(last.muster("recover", "--dir", last.Dir)); !strings.Contains(text, "Nothing has been changed") || !strings.Contains(text, "node1") {
		t.Errorf("unexpected summary of the stored state: %s", text)
	}
	last.muster("recover", "--dir", last.Dir, "--confirm", "muster")
	start(t, last)
	await(t, "the recovered node to become the leader", func() bool { m, err := last.Members(t.Context()); return err == nil && m.LeaderName() == last.Name })
	if text := string(last.muster("roles", "--api", last.API())); !strings.Contains(text, "web") {
		t.Errorf("roles: %s", text)
	}
	await(t, "the task to be listed as running", func() bool {
		return strings.Contains(string(last.muster("tasks", "--api", last.API())), "RUNNING")
	})
	// One of the lost voters comes back, with its Raft log from before the recovery.
	old := c.nodes[0]
	start(t, old)
	await(t, "the node to join the new quorum", func() bool {
		m, err := old.Members(t.Context())
		return err == nil && m.LeaderName() == last.Name && strings.Contains(old.logged(), "in the cluster's new epoch")
	})
	start(t, c.nodes[1])
	await(t, "three voters", func() bool { m, err := last.Members(t.Context()); return err == nil && len(m.Voters()) == 3 })

	// Restore the snapshot on a stopped node. Changes made after the snapshot are lost.
	last.muster("weight", "set", "db", "5", "--api", last.API())
	for _, d := range c.nodes {
		d.Kill()
	}
	if _, err := command("snapshot", "restore", saved, "--dir", old.Dir); err == nil || !strings.Contains(err.Error(), "--confirm muster") {
		t.Errorf("restore without --confirm: got %v, want an error", err)
	}
	old.muster("snapshot", "restore", saved, "--dir", old.Dir, "--confirm", "muster")
	for _, d := range c.nodes {
		start(t, d)
	}
	await(t, "three voters of the third epoch", func() bool {
		m, err := last.Members(t.Context())
		return err == nil && m.LeaderName() != "" && len(m.Voters()) == 3 && strings.Contains(string(last.muster("roles", "--api", last.API())), "web")
	})
	if text := string(last.muster("roles", "--api", last.API())); strings.Contains(text, "db") {
		t.Errorf("state that the restore should discard still exists: %s", text)
	}
}

// A node that joined after a snapshot was saved rejoins the restored cluster automatically, because its certificate is
// valid.
func TestNodeNewerThanSnapshotRejoins_Long(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	first, late := c.nodes[0], c.nodes[2]
	saved := filepath.Join(t.TempDir(), "registry")
	first.muster("snapshot", "save", saved, "--api", first.API())
	late.muster("leave", "--drain", "--api", late.API())
	await(t, "the node's daemon to exit", func() bool { return !late.Running() })
	late.Name = "late"
	late.muster("join", c.Token, "--dir", late.Dir, "--name", late.Name, "--no-mdns")
	start(t, late)
	c.settled()
	first.Kill()
	first.muster("snapshot", "restore", saved, "--dir", first.Dir, "--confirm", "muster")
	start(t, first)
	await(t, "the node to be listed as a member", func() bool {
		list, err := command("node", "list", "--api", first.API())
		return err == nil && strings.Contains(string(list), late.Name)
	})
	c.settled()
}

// If operators on both sides of a partition each recover the cluster from their own node, only one recovery wins.
func TestOneOfConcurrentRecoveriesWins_Long(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	for _, d := range c.nodes {
		d.Kill()
	}
	epochs := map[uint64]bool{}
	for _, d := range c.nodes {
		for n := len(epochs); len(epochs) == n; { // retry if two random epochs collide
			var begun struct{ Epoch uint64 }
			parse(t, d.muster("recover", "--dir", d.Dir, "--confirm", "muster", "-o", "json"), &begun)
			epochs[begun.Epoch] = true
		}
	}
	for _, d := range c.nodes {
		start(t, d)
	}
	c.settled()
}

func start(t *testing.T, d *daemon) {
	t.Helper()
	if err := d.Start(); err != nil {
		t.Fatal(err)
	}
}
