package volumes

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestWorkRunsOnlyInThePoolsThatItNames_Long(t *testing.T) {
	t.Parallel()
	l := newLedger(t, 2)
	d := l.AwaitLeader()
	hostsOf := func(service string) (hosts []string) {
		var list struct {
			Tasks []struct{ Host, State string }
		}
		e2e.NoError(t, d.GetJSON(t.Context(), "/v2/apps/"+service+"/tasks", &list))
		for _, task := range list.Tasks {
			if task.State == "TASK_RUNNING" {
				hosts = append(hosts, task.Host)
			}
		}
		return hosts
	}
	awaitOn := func(service string, n *e2e.Node) {
		t.Helper()
		e2e.Await(t, service+" to run only on "+n.Name, func() bool { return slices.Equal(hostsOf(service), []string{n.IP}) })
	}
	reported := func() bool {
		var list struct{ Problems []struct{ Kind string } }
		e2e.NoError(t, d.GetJSON(t.Context(), "/muster/v1/problems", &list))
		return slices.Contains(list.Problems, struct{ Kind string }{"node_pool_mismatch"})
	}
	shop, office := l.Nodes[0], l.Nodes[1]
	if !slices.Contains(hostsOf("db"), shop.IP) {
		shop, office = office, shop
	}
	d.RunService("{id: /monitor, cmd: sleep 1000, cpus: 0.1, mem: 32, mode: global}")

	// The node with the database leaves the default pool.
	l.reject(`invalid pool "all"`, "node", "set", shop.Name, "--pool", "all")
	l.run("node", "set", shop.Name, "--pool", "shops", "--label", "country=no")
	d.RunService(`{id: /till, cmd: sleep 1000, cpus: 0.1, mem: 32, pools: [all], constraints: [[country, IS, "no"]]}`)
	awaitOn("till", shop)
	awaitOn("monitor", office)
	_, err := e2e.TryCLI("run", "--api", l.api(), "--pool", "shops", "true")
	e2e.NoError(t, err)
	e2e.Await(t, "the database to be reported", reported)
	l.awaitWrites()
	l.reject("in the pool shops", "service", "restart", "/db")
	l.run("service", "move", "/db", "--to", office.Name)
	awaitOn("db", office)
	if repeated := l.awaitWrites(); len(repeated) > 0 {
		t.Errorf("the database lost the writes %v", repeated)
	}
	var moves []struct{ ID string }
	e2e.ParseJSON(t, []byte(l.run("service", "move", "/db", "-o", "json")), &moves)
	code, text := e2e.Post(t, d.URL()+"/v2/moves/"+moves[0].ID+"/revert", "", "")
	if !strings.Contains(text, "in the pool shops") {
		t.Errorf("got %d %s, want the revert to be rejected", code, text)
	}

	token := d.NewJoinToken("--role", "worker", "--pool", "shops", "--label", "country=se")
	_, err = e2e.TryCLI("join", token.Token, "--dir", filepath.Join(t.TempDir(), "node"), "--no-mdns", "--name", "new")
	e2e.NoError(t, err)
	if out := l.run("node", "show", "new"); !strings.Contains(out, "shops") || !strings.Contains(out, "country=se") {
		t.Errorf("the member lacks its token's pool or label:\n%s", out)
	}
}
