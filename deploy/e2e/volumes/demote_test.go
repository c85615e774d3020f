package volumes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

func TestDemotionKeepsTasksAndVolumes_Long(t *testing.T) {
	t.Parallel()
	l := &ledger{t: t, shared: t.TempDir()}
	l.Cluster = e2e.StartUnsecuredCluster(t, testbed.Config{Nodes: 3, Args: []string{
		"--host-path-volumes", l.shared, "--cluster-network", "off", "--docker-registry", t.TempDir(),
	}})
	c := &workerCluster{l, l.Nodes[2], l.Nodes[0], l.Nodes[1]}
	c.voter.AsAdmin("secret", "set", "/password", "--from-file", l.file("hunter2"))
	c.voter.AsAdmin("config", "set", "/site", "--from-file", l.file("oslo"))
	c.voter.AsAdmin("image", "push", e2e.ComposeImage(t))
	c.deploy("a", c.a.IP)
	c.deploy("b", c.b.IP)
	demote := func(d *e2e.Node, service string) {
		e2e.NoError(t, os.MkdirAll(filepath.Join(d.Dir, "quorum.epoch-0", "log"), 0o700))
		if out := d.AsAdmin("node", "demote", d.Name); !strings.Contains(out, "cluster ca rotate") {
			t.Errorf("want advice on rotating keys, got:\n%s", out)
		}
		e2e.Await(t, "the deletion of the replicated state", func() bool {
			left, err := filepath.Glob(filepath.Join(d.Dir, "quorum*", "*"))
			return err == nil && len(left) == 0
		})
		e2e.Await(t, "the task on "+d.Name, func() bool {
			_, err := c.voter.TryAs(c.voter.Token, "task", "exec", service, "--", "cat", "/data/id")
			return err == nil
		})
		e2e.ExpectStart(t, c.shared, service, 1, true)
	}

	demote(c.a, "a") // the first leader, before the cluster is secured
	output := strings.Fields(c.voter.AsAdmin("cluster", "secure", "--admin", "admin", "--yes"))
	for _, d := range c.Nodes {
		d.Token = output[len(output)-1]
	}
	e2e.Await(t, "the admin", func() bool {
		out, err := c.b.TryAs(c.b.Token, "user", "list")
		return err == nil && strings.Contains(out, "admin")
	})
	demote(c.b, "b")
	if _, err := c.b.TryAs("", "service", "rm", "a"); err == nil {
		t.Error("root on a demoted node has stopped another node's service")
	}
	if _, err := c.voter.TryAs("", "node", "demote", c.voter.Name); !strings.Contains(fmt.Sprint(err), "no other member") {
		t.Errorf("demoting the last voter: got %v, want a refusal", err)
	}
	c.voter.AsAdmin("node", "demote", c.b.Name)
	c.voter.AsAdmin("cluster", "ca", "rotate", "--overlap", "0s")
	c.voter.AsAdmin("secret", "key", "rotate")
	c.voter.AsAdmin("service", "restart", "b")
	e2e.ExpectStart(t, c.shared, "b", 2, true)

	// The rotation waits only briefly for a stopped node. After a slow restart, the node would have to join again.
	e2e.Await(t, "the CA rotation to finish", func() bool {
		return !strings.Contains(c.voter.AsAdmin("cluster", "ca", "show", "-o", "json"), `"rotation"`)
	})
	c.a.Kill()
	c.a.Args = append(c.a.Args, "--attributes", "storage:nvme")
	c.a.MustStart()
	e2e.Await(t, "the problem", func() bool {
		out, _ := c.voter.TryAs(c.voter.Token, "doctor") // it may fail because of the problem
		return strings.Contains(out, "--resources")
	})
	c.voter.AsAdmin("node", "accept", c.a.Name, "--resources")
	e2e.Await(t, "the attribute", func() bool { return strings.Contains(c.voter.AsAdmin("node", "list", "-o", "json"), "nvme") })
	e2e.ExpectStart(t, c.shared, "a", 1, true)
}
