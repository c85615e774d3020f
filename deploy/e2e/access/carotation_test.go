package access

import (
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/node/client"
	"muster/offers/mesos"
)

// authority is the output of `muster ca show`.
type authority struct {
	Number   uint64 `json:"number"`
	Rotation *struct {
		Step   string `json:"step"`
		Behind []struct {
			Name  string `json:"name"`
			Alive bool   `json:"alive"`
		} `json:"behind"`
	} `json:"rotation"`
}

func caOf(d *e2e.Node) (a authority) {
	d.T.Helper()
	e2e.ParseJSON(d.T, d.CLI("cluster", "ca", "show", "--api", d.API(), "-o", "json"), &a)
	return a
}

// The leader dies during a CA rotation, and the next leader completes the rotation. A member that was down can rejoin
// while both the old and the new CA are trusted. After the rotation, tokens and snapshots that depend on the old CA key
// are rejected.
func TestCARotationWhileTasksRun_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 4)
	leader := c.AwaitLeader()
	saved := filepath.Join(t.TempDir(), "registry")
	leader.CLI("cluster", "snapshot", "save", "--unencrypted", saved, "--api", leader.API())
	old := leader.NewJoinToken("--uses", "0", "--ttl", "0")
	f := e2e.Subscribe(t, leader, client.Protobuf, nil)
	f.LaunchOne("stays", "sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "stays")

	var away *e2e.Node
	for _, d := range c.Nodes {
		m, err := leader.Members(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if role := m.Voters(); d != leader && !strings.Contains(strings.Join(role, " "), d.Name) {
			away = d
		}
	}
	away.Kill()
	e2e.Await(t, "the stopped node to be reported as unresponsive", func() bool {
		m, err := leader.Members(t.Context())
		for _, n := range m.Nodes {
			if n.Name == away.Name {
				return err == nil && !n.Alive
			}
		}
		return false
	})
	leader.CLI("cluster", "ca", "rotate", "--overlap", "1h", "--api", c.OtherNode(leader).API())
	leader.Kill() // the rotation may be at any step when the leader dies
	for _, args := range []string{"cluster ca rotate", "cluster ca rotate --overlap -1s"} {
		if _, err := e2e.TryCLI(append(strings.Fields(args), "--api", c.OtherNode(leader).API())...); err == nil {
			t.Errorf("muster %s succeeded during a CA rotation, want an error", args)
		}
	}
	leader.MustStart()
	next := c.AwaitLeader()
	e2e.Await(t, "certificates from the new CA", func() bool {
		a := caOf(next)
		return a.Rotation != nil && a.Rotation.Step == "issuing" && len(a.Rotation.Behind) == 1 && a.Rotation.Behind[0].Name == away.Name
	})
	if _, err := next.JoinNewMember(old.Token); err != nil {
		t.Errorf("joining with a token of the old CA during the overlap failed: %v", err)
	}
	away.MustStart()
	e2e.Await(t, "the restarted node to get a certificate from the new CA", func() bool {
		for _, b := range caOf(next).Rotation.Behind {
			if b.Name == away.Name {
				return false
			}
		}
		return true
	})
	next.CLI("cluster", "ca", "retire", "--api", away.API())
	e2e.Await(t, "the old CA to be retired", func() bool { a := caOf(next); return a.Number == 1 && a.Rotation == nil })
	c.AwaitLeader()
	if s := f.Status("stays").GetState(); s != mesos.TaskState_TASK_RUNNING {
		t.Errorf("task state = %v, want TASK_RUNNING", s)
	}
	if _, err := next.JoinNewMember(old.Token); err == nil || !strings.Contains(err.Error(), "was rotated after the token was created") {
		t.Errorf("joining with a token of the old CA: got %v, want a rotation error", err)
	}
	if _, err := next.JoinNewMember(next.NewJoinToken().Token); err != nil {
		t.Errorf("joining with a token of the new CA failed: %v", err)
	}
	for _, d := range c.Nodes {
		d.Kill()
	}
	if _, err := e2e.TryCLI("cluster", "snapshot", "restore", saved, "--dir", next.Dir, "--confirm", "muster"); err == nil || !strings.Contains(err.Error(), "before a CA rotation") {
		t.Errorf("restoring a snapshot from before the rotation: got %v, want a rotation error", err)
	}
	next.CLI("cluster", "recover", "--dir", next.Dir, "--confirm", "muster")
	for _, d := range c.Nodes {
		d.MustStart()
	}
	c.AwaitLeader()
}

func TestWorkerThatMissedCARotationIsToldToRejoin_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Workers: 1, Args: []string{"--cluster-network", "off"}})
	voter, worker := c.AwaitLeader(), c.Nodes[1]
	worker.Kill()
	voter.AsAdmin("cluster", "ca", "rotate", "--overlap", "0s")
	e2e.Await(t, "the old CA to be retired", func() bool { a := caOf(voter); return a.Number == 1 && a.Rotation == nil })
	worker.MustStart()
	voter.AwaitText("muster join TOKEN", "status")
	worker.AwaitText("has retired; rejoin", "doctor", "--dir", worker.Dir)

	worker.Kill()
	voter.CLI("join", voter.NewJoinToken("--role", "worker").Token, "--dir", worker.Dir, "--no-mdns", "--name", worker.Name)
	worker.MustStart()
	c.AwaitLeader()
}
