package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e/cluster"
)

func TestDemotionKeepsTasksAndVolumes_Long(t *testing.T) {
	t.Parallel()
	l := &ledger{t: t, shared: t.TempDir()}
	l.testCluster = clusterOf(t, cluster.Config{Nodes: 3, Args: []string{
		"--host-path-volumes", l.shared, "--cluster-network", "off", "--docker-registry", t.TempDir(),
	}})
	c := &workerCluster{l, l.nodes[2], l.nodes[0], l.nodes[1]}
	c.voter.asAdmin("secret", "set", "/password", "--from-file", l.file("hunter2"))
	c.voter.asAdmin("config", "set", "/site", "--from-file", l.file("oslo"))
	c.voter.asAdmin("image", "push", composeImage(t))
	c.deploy("a", c.a.IP)
	c.deploy("b", c.b.IP)
	demote := func(d *daemon, service string) {
		noError(t, os.MkdirAll(filepath.Join(d.Dir, "quorum.epoch-0", "log"), 0o700))
		if out := d.asAdmin("node", "demote", d.Name); !strings.Contains(out, "ca rotate") {
			t.Errorf("want advice on rotating keys, got:\n%s", out)
		}
		await(t, "the deletion of the replicated state", func() bool {
			left, err := filepath.Glob(filepath.Join(d.Dir, "quorum*", "*"))
			return err == nil && len(left) == 0
		})
		await(t, "the task on "+d.Name, func() bool {
			_, err := c.voter.cliAs(c.voter.Token, "exec", service, "--", "cat", "/data/id")
			return err == nil
		})
		c.expectStart(service, 1, true)
	}

	demote(c.a, "a") // the first leader, before the cluster is secured
	output := strings.Fields(c.voter.asAdmin("cluster", "secure", "--admin", "admin", "--yes"))
	for _, d := range c.nodes {
		d.Token = output[len(output)-1]
	}
	await(t, "the admin", func() bool {
		out, err := c.b.cliAs(c.b.Token, "user", "list")
		return err == nil && strings.Contains(out, "admin")
	})
	demote(c.b, "b")
	if _, err := c.b.cliAs("", "service", "stop", "a"); err == nil {
		t.Error("root on a demoted node has stopped another node's service")
	}
	if _, err := c.voter.cliAs("", "node", "demote", c.voter.Name); !strings.Contains(fmt.Sprint(err), "no other member") {
		t.Errorf("demoting the last voter: got %v, want a refusal", err)
	}
	c.voter.asAdmin("node", "demote", c.b.Name)
	c.voter.asAdmin("cluster", "ca", "rotate", "--overlap", "0s")
	c.voter.asAdmin("secret", "key", "rotate")
	c.voter.asAdmin("service", "restart", "b")
	c.expectStart("b", 2, true)

	// The rotation waits only briefly for a stopped node. After a slow restart, the node would have to join again.
	await(t, "the CA rotation to finish", func() bool {
		return !strings.Contains(c.voter.asAdmin("cluster", "ca", "show", "-o", "json"), `"rotation"`)
	})
	c.a.Kill()
	c.a.Args = append(c.a.Args, "--attributes", "storage:nvme")
	c.a.start()
	await(t, "the problem", func() bool {
		out, _ := c.voter.cliAs(c.voter.Token, "doctor") // it may fail because of the problem
		return strings.Contains(out, "--resources")
	})
	c.voter.asAdmin("node", "accept", c.a.Name, "--resources")
	await(t, "the attribute", func() bool { return strings.Contains(c.voter.asAdmin("agents", "-o", "json"), "nvme") })
	c.expectStart("a", 1, true)
}
