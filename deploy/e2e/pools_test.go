package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestWorkRunsOnlyInThePoolsThatItNames_Long(t *testing.T) {
	t.Parallel()
	l := newLedger(t, 2)
	d := l.settled()
	hostsOf := func(service string) (hosts []string) {
		var list struct {
			Tasks []struct{ Host, State string }
		}
		noError(t, d.GetJSON(t.Context(), "/v2/apps/"+service+"/tasks", &list))
		for _, task := range list.Tasks {
			if task.State == "TASK_RUNNING" {
				hosts = append(hosts, task.Host)
			}
		}
		return hosts
	}
	awaitOn := func(service string, n *daemon) {
		t.Helper()
		await(t, service+" to run only on "+n.Name, func() bool { return slices.Equal(hostsOf(service), []string{n.IP}) })
	}
	reported := func() bool {
		var list struct{ Problems []struct{ Kind string } }
		noError(t, d.GetJSON(t.Context(), "/muster/v1/problems", &list))
		return slices.Contains(list.Problems, struct{ Kind string }{"node_pool_mismatch"})
	}
	shop, office := l.nodes[0], l.nodes[1]
	if !slices.Contains(hostsOf("db"), shop.IP) {
		shop, office = office, shop
	}
	d.runService("{id: /monitor, cmd: sleep 1000, cpus: 0.1, mem: 32, mode: global}")

	// The node with the database leaves the default pool.
	l.reject(`invalid pool "all"`, "node", "set", shop.Name, "--pool", "all")
	l.run("node", "set", shop.Name, "--pool", "shops", "--label", "country=no")
	d.runService(`{id: /till, cmd: sleep 1000, cpus: 0.1, mem: 32, pools: [all], constraints: [[country, IS, "no"]]}`)
	awaitOn("till", shop)
	awaitOn("monitor", office)
	_, err := command("run", "--api", l.api(), "--pool", "shops", "true")
	noError(t, err)
	await(t, "the database to be reported", reported)
	l.awaitWrites()
	l.reject("in the pool shops", "service", "restart", "/db")
	l.run("service", "move", "/db", "--to", office.Name)
	awaitOn("db", office)
	if repeated := l.awaitWrites(); len(repeated) > 0 {
		t.Errorf("the database lost the writes %v", repeated)
	}
	l.reject("in the pool shops", "service", "move", "/db", "--revert", "--yes")

	token := d.newToken("--role", "worker", "--pool", "shops", "--label", "country=se")
	_, err = command("join", token.Token, "--dir", filepath.Join(t.TempDir(), "node"), "--no-mdns", "--name", "new")
	noError(t, err)
	if out := l.run("node", "show", "new"); !strings.Contains(out, "shops") || !strings.Contains(out, "country=se") {
		t.Errorf("the member lacks its token's pool or label:\n%s", out)
	}
}
