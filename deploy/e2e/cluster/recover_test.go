package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
)

// Two of three voters are lost, and an operator recovers the cluster from the third. A lost voter that returns later
// joins the recovered cluster.
func TestStateIsRecoveredAfterQuorumLoss_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	leader := c.AwaitLeader()
	saved := filepath.Join(t.TempDir(), "registry")
	leader.CLI("role", "weight", "set", "web", "3", "--api", leader.API())
	c.Nodes[1].CLI("cluster", "snapshot", "save", "--unencrypted", saved, "--api", c.Nodes[1].API())
	if info, err := os.Stat(saved); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("saved: %v %v", info.Mode(), err)
	}
	last := c.Nodes[2]
	f := e2e.Subscribe(t, last, client.Protobuf, nil)
	f.LaunchAt(last.IP, "survivor", "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "survivor")
	if _, err := e2e.TryCLI("cluster", "recover", "--dir", last.Dir); err == nil || !strings.Contains(err.Error(), "already running") {
		t.Errorf("recover while the daemon runs: got %v, want an error", err)
	}
	for _, d := range c.Nodes {
		d.Kill()
	}
	if _, err := e2e.TryCLI("cluster", "recover", "--dir", last.Dir, "--confirm", "other"); err == nil || !strings.Contains(err.Error(), "does not match the cluster name") {
		t.Errorf("recover with another cluster's name: got %v, want an error", err)
	}
	if text := string(last.CLI("cluster", "recover", "--dir", last.Dir)); !strings.Contains(text, "Nothing has been changed") || !strings.Contains(text, "node1") {
		t.Errorf("unexpected summary of the stored state: %s", text)
	}
	last.CLI("cluster", "recover", "--dir", last.Dir, "--confirm", "muster")
	last.MustStart()
	e2e.Await(t, "the recovered node to become the leader", func() bool { m, err := last.Members(t.Context()); return err == nil && m.LeaderName() == last.Name })
	if text := string(last.CLI("role", "list", "--api", last.API())); !strings.Contains(text, "web") {
		t.Errorf("roles: %s", text)
	}
	e2e.Await(t, "the task to be listed as running", func() bool {
		return strings.Contains(string(last.CLI("task", "list", "--api", last.API())), "RUNNING")
	})
	// One of the lost voters comes back, with its Raft log from before the recovery.
	old := c.Nodes[0]
	old.MustStart()
	e2e.Await(t, "the node to join the new quorum", func() bool {
		m, err := old.Members(t.Context())
		return err == nil && m.LeaderName() == last.Name && strings.Contains(logged(old), "in the cluster's new epoch")
	})
	c.Nodes[1].MustStart()
	e2e.Await(t, "three voters", func() bool { m, err := last.Members(t.Context()); return err == nil && len(m.Voters()) == 3 })

	// Restore the snapshot on a stopped node. Changes made after the snapshot are lost.
	last.CLI("role", "weight", "set", "db", "5", "--api", last.API())
	for _, d := range c.Nodes {
		d.Kill()
	}
	if _, err := e2e.TryCLI("cluster", "snapshot", "restore", saved, "--dir", old.Dir); err == nil || !strings.Contains(err.Error(), "--confirm muster") {
		t.Errorf("restore without --confirm: got %v, want an error", err)
	}
	old.CLI("cluster", "snapshot", "restore", saved, "--dir", old.Dir, "--confirm", "muster")
	for _, d := range c.Nodes {
		d.MustStart()
	}
	e2e.Await(t, "three voters of the third epoch", func() bool {
		m, err := last.Members(t.Context())
		return err == nil && m.LeaderName() != "" && len(m.Voters()) == 3 && strings.Contains(string(last.CLI("role", "list", "--api", last.API())), "web")
	})
	if text := string(last.CLI("role", "list", "--api", last.API())); strings.Contains(text, "db") {
		t.Errorf("state that the restore should discard still exists: %s", text)
	}
}

// A node that joined after a snapshot was saved rejoins the restored cluster automatically, because its certificate is
// valid.
func TestNodeNewerThanSnapshotRejoins_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	first, late := c.Nodes[0], c.Nodes[2]
	saved := filepath.Join(t.TempDir(), "registry")
	first.CLI("cluster", "snapshot", "save", "--unencrypted", saved, "--api", first.API())
	late.CLI("node", "leave", "--drain", "--api", late.API())
	e2e.Await(t, "the node's daemon to exit", func() bool { return !late.Running() })
	late.Name = "late"
	late.CLI("join", c.Nodes[0].NewJoinToken().Token, "--dir", late.Dir, "--name", late.Name, "--no-mdns")
	late.MustStart()
	c.AwaitLeader()
	first.Kill()
	first.CLI("cluster", "snapshot", "restore", saved, "--dir", first.Dir, "--confirm", "muster")
	first.MustStart()
	e2e.Await(t, "the node to be listed as a member", func() bool {
		list, err := e2e.TryCLI("node", "list", "--api", first.API())
		return err == nil && strings.Contains(string(list), late.Name)
	})
	c.AwaitLeader()
}

// If operators on both sides of a partition each recover the cluster from their own node, only one recovery wins.
func TestOneOfConcurrentRecoveriesWins_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 3)
	for _, d := range c.Nodes {
		d.Kill()
	}
	epochs := map[uint64]bool{}
	for _, d := range c.Nodes {
		for n := len(epochs); len(epochs) == n; { // retry if two random epochs collide
			var begun struct{ Epoch uint64 }
			e2e.ParseJSON(t, d.CLI("cluster", "recover", "--dir", d.Dir, "--confirm", "muster", "-o", "json"), &begun)
			epochs[begun.Epoch] = true
		}
	}
	for _, d := range c.Nodes {
		d.MustStart()
	}
	c.AwaitLeader()
}
