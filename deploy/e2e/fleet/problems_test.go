package fleet

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

func TestProblemsAreListedUnderAnyLeaderAndWithoutOne(t *testing.T) {
	t.Parallel()
	checkProblemsAreListed(t, e2e.Binary)
}

// checkProblemsAreListed starts a cluster with the binary earlier, and then upgrades its nodes in both orders.
func checkProblemsAreListed(t *testing.T, earlier string) {
	current, err := filepath.Abs(e2e.Binary)
	e2e.NoError(t, err)
	c := e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Voters: 1, Muster: earlier, Args: []string{"--cluster-network", "off"}})
	leader := c.AwaitLeader()
	worker, root := c.OtherNode(leader), e2e.Caller{Node: leader}
	for _, definition := range []string{
		`{"id": "/bank/db", "cmd": "exit 3", "backoffSeconds": 300}`,
		`{"id": "/shop/till", "cmd": "sleep 1000", "mode": "global", "constraints": [["hostname", "IS", "typo"]]}`,
	} {
		response, err := http.Post(leader.URL()+"/v2/apps", "application/json", strings.NewReader(definition))
		e2e.NoError(t, err)
		e2e.NoError(t, response.Body.Close())
	}
	awaitStatus := func(u e2e.Caller, want, unwanted string) {
		t.Helper()
		var got string
		defer func() { t.Log(got, err) }()
		e2e.Await(t, want+" without "+unwanted, func() bool {
			got, err = u.Try("status") // the daemon may be starting
			return strings.Contains(got, want) && !strings.Contains(got, unwanted)
		})
	}

	awaitStatus(root, "Service /bank/db is down", "Failed to check")
	switchBinary(current, worker)
	awaitStatus(e2e.Caller{Node: worker}, "Service /bank/db is down", "Failed to check")
	switchBinary(earlier, worker)
	switchBinary(current, leader)
	c.AwaitLeader()
	awaitStatus(root, "Service /shop/till has no node to run on", "Failed to check")
	if out, err := root.Try("doctor", "--dir", leader.Dir); !strings.Contains(out, "Service /bank/db") ||
		strings.Contains(out, "Failed to check") {
		t.Errorf("doctor: %v\n%s", err, out)
	}
	leader.AwaitText("down: no node matches the constraints", "service", "list")
	_, metrics := e2e.Get(t, leader.URL()+"/metrics")
	if want := `muster_service_instances_wanted{service="/bank/db"} 1`; !strings.Contains(metrics, want) {
		t.Errorf("the metrics lack %s", want)
	}

	switchBinary(current, worker)
	c.AwaitLeader()
	admin := worker.As(root.Must("user", "add", "ann", "--role", "admin"))
	shop := worker.As(root.Must("user", "add", "shop", "--role", "viewer", "--group", "/shop"))
	awaitStatus(shop, "/shop/till", "/bank")
	leader.Kill()
	awaitStatus(admin, "The cluster has no leader", "No problems")
}

// switchBinary stops the daemons, and then starts them with another binary.
func switchBinary(program string, all ...*e2e.Node) {
	for _, d := range all {
		e2e.NoError(d.T, d.Stop())
	}
	for _, d := range all {
		d.Muster = program
		d.MustStart()
	}
}
