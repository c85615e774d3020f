//go:build release

package volumes

import (
	"os"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

func TestReplacementContinuesFromACopyInAnotherPool(t *testing.T) {
	t.Parallel()
	l := &ledger{t: t, Cluster: e2e.StartClusterWith(t, testbed.Config{Nodes: 2, Voters: 1, Workers: 1})}
	office, shop := l.Nodes[0], l.Nodes[1]
	l.run("node", "set", shop.Name, "--pool", "shops")
	office.RunService(notesService + "mode: global\npools: [shops]\nstandby: {intervalSeconds: 5, pools: [default]}")
	l.addNote("", "a")
	before := awaitCopy(t, l.run, "db", "standby", time.Now())

	e2e.NoError(t, shop.Purge())
	e2e.NoError(t, os.RemoveAll(shop.Dir))
	token := strings.Fields(l.run("node", "replace", shop.Name, "--force"))[0]
	e2e.CLI(t, "join", token, "--dir", shop.Dir, "--no-mdns")
	shop.MustStart()
	l.addNote("a", "b")
	after, live := awaitCopy(t, l.run, "db", "standby", time.Now()), awaitCopy(t, l.run, "db", "live", time.Time{})
	if after.Name != before.Name || after.Node != office.IP || live.Node != shop.IP || live.Lineage != before.Lineage {
		t.Fatalf("want the copy %+v to follow the replacement:\n%s", before, l.run("volume", "show", "db"))
	}
	l.run("service", "attach", "db", after.Name, "0")
	l.addNote("a b", "c")
}

func TestComposeVolumeKeepsItsStandbyCopy(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartMachines(t, nil, "office", "shop")
	office, p := all[0], e2e.NewComposeProject(t)
	e2e.AwaitLeader(t, all)
	office.AsRoot("image", "push", e2e.ComposeImage(t))
	run := func(args ...string) string { return string(office.AsRoot(args...)) }
	up := func() { run("compose", "-f", p.File, "up", "--timeout", "1m") }
	p.Write(`db: {<<: *box, volumes: ["data:/v"]}`, "data: {x-muster: {standby: true}}")
	up()
	first := awaitCopy(t, run, "shop/db", "standby", time.Unix(0, 0))
	up()
	run("compose", "-f", p.File, "down")
	up()
	run("exec", "shop/db", "--", "sh", "-c", "echo row >/v/table")
	if last := awaitCopy(t, run, "shop/db", "standby", time.Now()); last.Name != first.Name || last.Lineage != first.Lineage {
		t.Fatalf("the standby copy has changed from %+v to %+v", first, last)
	}
	run("service", "attach", "shop/db", first.Name, "0")
	up()
	live := awaitCopy(t, run, "shop/db", "live", time.Time{})
	if got := run("exec", "shop/db", "--", "cat", "/v/table"); got != "row\n" || live.Name != first.Name {
		t.Errorf("got %q from %+v, want the row from %+v", got, live, first)
	}
}
