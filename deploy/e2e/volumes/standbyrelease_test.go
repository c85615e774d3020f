//go:build release

package volumes

import (
	"testing"
	"time"

	"muster/deploy/e2e"
)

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
