package batch

import (
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func createTemporaryToken(voter *e2e.Machine, flags ...string) string {
	args := []string{"token", "create", "--temporary", "--remove-after", "10s", "--uses", "0"}
	return strings.Fields(string(voter.CLI(append(args, flags...)...)))[0]
}

// shutDown stops a node as the systemd units do.
func shutDown(m *e2e.Machine) {
	m.StopDaemon()
	m.AsRoot("node", "purge", "--grace", "30s")
}

func TestTemporaryNodeHandsOverAndIsRemoved_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	nodes, spot := startCluster(t, "a")
	admin := user{nodes[0], []string{"MUSTER_TOKEN=" + nodes[0].Node.Token}}
	admin.expect("never vote", "token", "create", "--temporary", "--role", "any")
	spot.JoinWithToken(nodes[0], createTemporaryToken(nodes[0]))
	spot.Start()
	admin.expect("temporary", "node", "set", spot.Name, "--label", "kind=spot")
	admin.expect(succeeds, "service", "run", writeFile(t, "g.yaml", `{id: everywhere, cmd: sleep 1000, cpus: 0.1, mode: global}`))
	admin.expect(succeeds, "node", "deactivate", "a")
	admin.expect(succeeds, "run", "--detach", "--name", "web", "--", "sleep", "1000")
	admin.expect(succeeds, "service", "run", "--wait=false", writeFile(t, "db.yaml",
		`{id: db, cmd: sleep 1000, cpus: 0.1, container: {volumes: [{containerPath: data, persistent: {size: 1}}]}}`))
	admin.await("temporary node, which gets no volumes", "service", "show", "db")
	admin.expect(succeeds, "node", "reactivate", "a")

	shutDown(spot)
	admin.await("it has shut down", "task", "list", "--all", "-o", "json")
	e2e.Await(t, "the node's removal", func() bool {
		if out := admin.run(admin.command("status")); strings.Contains(out, "Node "+spot.Name) {
			t.Fatalf("a temporary node is a problem: %s", out)
		}
		return !strings.Contains(admin.run(admin.command("node", "list")), spot.Name)
	})
	admin.await(`/web +1/1`, "service", "list")
}
