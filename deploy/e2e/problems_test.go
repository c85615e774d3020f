package e2e

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e/cluster"
)

func TestProblemsAreListedUnderAnyLeaderAndWithoutOne(t *testing.T) {
	t.Parallel()
	current, err := filepath.Abs(binary)
	noError(t, err)
	earlier := earlierMuster(t)
	c := clusterOf(t, cluster.Config{Nodes: 2, Voters: 1, Muster: earlier, Args: []string{"--cluster-network", "off"}})
	leader := c.settled()
	worker, root := c.other(leader), caller{daemon: leader}
	for _, definition := range []string{
		`{"id": "/bank/db", "cmd": "exit 3", "backoffSeconds": 300}`,
		`{"id": "/shop/till", "cmd": "sleep 1000", "mode": "global", "constraints": [["hostname", "IS", "typo"]]}`,
	} {
		response, err := http.Post("http://"+leader.API()+"/v2/apps", "application/json", strings.NewReader(definition))
		noError(t, err)
		noError(t, response.Body.Close())
	}
	awaitStatus := func(u caller, want, unwanted string) {
		t.Helper()
		var got string
		defer func() { t.Log(got, err) }()
		await(t, want+" without "+unwanted, func() bool {
			got, err = u.try("status") // the daemon may be starting
			return strings.Contains(got, want) && !strings.Contains(got, unwanted)
		})
	}

	awaitStatus(root, "Service /bank/db is down", "Failed to check")
	switchBinary(current, worker)
	awaitStatus(caller{daemon: worker}, "Service /bank/db is down", "Failed to check")
	switchBinary(earlier, worker)
	switchBinary(current, leader)
	c.settled()
	awaitStatus(root, "Service /shop/till has no node to run on", "Failed to check")
	if out, err := root.try("doctor", "--dir", leader.Dir); !strings.Contains(out, "Service /bank/db") ||
		strings.Contains(out, "Failed to check") {
		t.Errorf("doctor: %v\n%s", err, out)
	}
	leader.awaitText("down: no node matches the constraints", "service", "list")
	_, metrics := get(t, "http://"+leader.API()+"/metrics")
	if want := `muster_service_instances_wanted{service="/bank/db"} 1`; !strings.Contains(metrics, want) {
		t.Errorf("the metrics lack %s", want)
	}

	switchBinary(current, worker)
	c.settled()
	admin := caller{worker, root.must("user", "add", "ann", "--role", "admin")}
	shop := caller{worker, root.must("user", "add", "shop", "--role", "viewer", "--group", "/shop")}
	awaitStatus(shop, "/shop/till", "/bank")
	leader.Kill()
	awaitStatus(admin, "The cluster has no leader", "No problems")
}

// switchBinary stops the daemons, and then starts them with another binary.
func switchBinary(program string, all ...*daemon) {
	for _, d := range all {
		noError(d.t, d.Stop())
	}
	for _, d := range all {
		d.Muster = program
		d.start()
	}
}

// awaitText repeats a command until its output or its error contains a text.
func (d *daemon) awaitText(want string, args ...string) {
	d.t.Helper()
	var got string
	defer func() { d.t.Logf("muster %s:\n%s", strings.Join(args, " "), got) }()
	await(d.t, want, func() bool {
		out, _ := exec.Command(binary, append(args, "--api", d.API())...).CombinedOutput() // may be meant to fail
		got = string(out)
		return strings.Contains(got, want)
	})
}
