//go:build release

package volumes

import (
	"path/filepath"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/release"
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
	run("task", "exec", "shop/db", "--", "sh", "-c", "echo row >/v/table")
	if last := awaitCopy(t, run, "shop/db", "standby", time.Now()); last.Name != first.Name || last.Lineage != first.Lineage {
		t.Fatalf("the standby copy has changed from %+v to %+v", first, last)
	}
	run("volume", "recover", first.Name, "--index", "0")
	up()
	live := awaitCopy(t, run, "shop/db", "live", time.Time{})
	if got := run("task", "exec", "shop/db", "--", "cat", "/v/table"); got != "row\n" || live.Name != first.Name {
		t.Errorf("got %q from %+v, want the row from %+v", got, live, first)
	}
}

// The snapshot has the copy in use as a standby copy. Only the leader needs the current release.
func TestRestoredSnapshotLeavesTaskOnNewerGroupVolume(t *testing.T) {
	for name, binary := range map[string]string{"current": e2e.Binary, "last": e2e.Release(t, release.Last)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := startOrders(t, binary, volumeKinds["group"])
			saved := filepath.Join(t.TempDir(), "snapshot")
			o.run("cluster", "snapshot", "save", "--unencrypted", saved)
			o.nodeWith("live").Kill()
			o.run("volume", "recover", "shop/db")
			task := o.task()
			used := awaitCopy(t, o.run, "shop/db", "live", time.Time{})
			e2e.CLI(t, "task", "exec", "--api", o.api(), task, "--", "touch", "data/refunds")

			leader := o.Nodes[0]
			leader.Kill()
			leader.Muster = e2e.Binary
			e2e.CLI(t, "cluster", "snapshot", "restore", saved, "--dir", leader.Dir, "--confirm", "muster")
			leader.MustStart()
			e2e.Await(t, "a conflict", func() bool { return o.differences()["conflict"] != nil })
			o.run("volume", "verify", used.Name)
			o.reject(used.Name, "volume", "recover", "shop/db")

			o.run("volume", "recover", used.Name, "--index", "0")
			if got := o.task(); got != task {
				t.Errorf("the task %s has replaced %s", got, task)
			}
			o.expectFiles("customers", "orders", "refunds")
		})
	}
}
