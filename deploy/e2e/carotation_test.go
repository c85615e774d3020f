package e2e

import (
	"path/filepath"
	"strings"
	"testing"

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

func (d *daemon) authority() (a authority) {
	d.t.Helper()
	parse(d.t, d.muster("ca", "show", "--api", d.API(), "-o", "json"), &a)
	return a
}

// The leader dies during a CA rotation, and the next leader completes the rotation. A member that was down can rejoin
// while both the old and the new CA are trusted. After the rotation, tokens and snapshots that depend on the old CA key
// are rejected.
func TestCARotationWhileTasksRun_Long(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 4)
	leader := c.settled()
	saved := filepath.Join(t.TempDir(), "registry")
	leader.muster("snapshot", "save", saved, "--api", leader.API())
	old := leader.newToken("--uses", "0", "--ttl", "0")
	f := subscribe(t, leader, client.Protobuf, nil)
	f.launchOne("stays", "sleep 1000")
	f.in(mesos.TaskState_TASK_RUNNING, "stays")

	var away *daemon
	for _, d := range c.nodes {
		m, err := leader.Members(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if role := m.Voters(); d != leader && !strings.Contains(strings.Join(role, " "), d.Name) {
			away = d
		}
	}
	away.Kill()
	await(t, "the stopped node to be reported as unresponsive", func() bool {
		m, err := leader.Members(t.Context())
		for _, n := range m.Nodes {
			if n.Name == away.Name {
				return err == nil && !n.Alive
			}
		}
		return false
	})
	leader.muster("ca", "rotate", "--overlap", "1h", "--api", c.other(leader).API())
	leader.Kill() // the rotation may be at any step when the leader dies
	for _, args := range []string{"ca rotate", "ca rotate --overlap -1s"} {
		if _, err := command(append(strings.Fields(args), "--api", c.other(leader).API())...); err == nil {
			t.Errorf("muster %s succeeded during a CA rotation, want an error", args)
		}
	}
	start(t, leader)
	next := c.settled()
	await(t, "certificates from the new CA", func() bool {
		a := next.authority()
		return a.Rotation != nil && a.Rotation.Step == "issuing" && len(a.Rotation.Behind) == 1 && a.Rotation.Behind[0].Name == away.Name
	})
	if _, err := next.join(old.Token); err != nil {
		t.Errorf("joining with a token of the old CA during the overlap failed: %v", err)
	}
	start(t, away)
	await(t, "the restarted node to get a certificate from the new CA", func() bool {
		for _, b := range next.authority().Rotation.Behind {
			if b.Name == away.Name {
				return false
			}
		}
		return true
	})
	next.muster("ca", "retire", "--api", away.API())
	await(t, "the old CA to be retired", func() bool { a := next.authority(); return a.Number == 1 && a.Rotation == nil })
	c.settled()
	if s := f.status("stays").GetState(); s != mesos.TaskState_TASK_RUNNING {
		t.Errorf("task state = %v, want TASK_RUNNING", s)
	}
	if _, err := next.join(old.Token); err == nil || !strings.Contains(err.Error(), "was rotated after the token was created") {
		t.Errorf("joining with a token of the old CA: got %v, want a rotation error", err)
	}
	if _, err := next.join(next.newToken().Token); err != nil {
		t.Errorf("joining with a token of the new CA failed: %v", err)
	}
	for _, d := range c.nodes {
		d.Kill()
	}
	if _, err := command("snapshot", "restore", saved, "--dir", next.Dir, "--confirm", "muster"); err == nil || !strings.Contains(err.Error(), "before a CA rotation") {
		t.Errorf("restoring a snapshot from before the rotation: got %v, want a rotation error", err)
	}
	next.muster("recover", "--dir", next.Dir, "--confirm", "muster")
	for _, d := range c.nodes {
		start(t, d)
	}
	c.settled()
}
