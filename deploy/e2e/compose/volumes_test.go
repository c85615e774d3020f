package compose

import (
	"fmt"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestComposeDownKeepsVolumeThatBecameExternal_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	const db, external = `db: {<<: *box, volumes: ["data:/v"]}`, "data: {external: true, name: shop_data}"
	p := e2e.NewComposeProject(t)
	p.Up(db, "data: {}")
	p.Expect("db", ">/v/table", "")
	p.Up(db, external)
	p.Run("down", "--volumes")
	p.Up(db, external)
	p.Expect("db", "echo /v/*", "/v/table")
}

func TestComposeEditsKeepData_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	e2e.CLI(t, "image", "push", e2e.ComposeImageWith(t, "database", "/image"))
	const (
		db      = `{<<: *box, image: database, volumes: ["pg17:/v", "./files/db:/b"]}`
		volumes = "pg15: {}, pg17: {}"
		list    = "echo /v/* /b/* /image/*"
	)
	p := e2e.NewComposeProject(t)
	p.Up("db: "+strings.Replace(db, "pg17", "pg15", 1), volumes)
	p.Expect("db", ">/v/old >/b/file >/image/table", "")
	p.Up("db: "+db, volumes)
	p.Expect("db", ">/v/new; "+list, "/v/new /b/file /image/table")

	var result struct{ DeletedVolumes []struct{ Name string } }
	e2e.ParseJSON(t, []byte(p.Run("down", "--volumes", "-o", "json")), &result)
	if got := fmt.Sprint(result.DeletedVolumes); got != "[{db:/image} {shop_pg17}]" {
		t.Errorf("down --volumes deleted %s", got)
	}
	_, err := e2e.TryCLI("compose", "-f", p.File, "-p", "renamed", "up")
	if !strings.Contains(fmt.Sprint(err), "project shop") {
		t.Errorf("up of a renamed project: got %v, want an error that names the project with the data", err)
	}

	p.Up("postgres: "+db+`, backup: {<<: *box, volumes: ["pg15:/v", "./files:/files:ro"]}`, volumes)
	p.Expect("postgres", list, "/v/* /b/file /image/*")
	p.Expect("backup", "echo /v/* /files/*/*", "/v/old /files/db/file")
	p.Run("down", "--all-volumes")
	if left := string(e2e.CLI(t, "config", "list")) + p.Run("ps"); strings.Contains(left, "/shop") {
		t.Errorf("down --all-volumes left:\n%s", left)
	}
}

const composeOwnVolume = "x-muster: {shutdownDelaySeconds: 0, " +
	"container: {volumes: [{containerPath: own, mode: RW, persistent: {size: 9}}]}}"

func TestComposeHandlesVolumesWithoutNames_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	e2e.CLI(t, "image", "push", e2e.ComposeImageWith(t, "database", "/image"))
	const web, tmpfs, own = "web: {<<: *box, image: database, ", "tmpfs: [/image]", "{<<: *box, " + composeOwnVolume + "}"
	p := e2e.NewComposeProject(t)
	p.Reject(web+"x-muster: {upgradeStrategy: {maximumOverCapacity: 1}}}", tmpfs)
	p.Up(web+tmpfs+"}, old: "+own+", db: "+own, "")
	p.Up(web+"}", "")
	e2e.CLI(t, "service", "rm", "--wipe", "/shop/web")
	p.Up(web+tmpfs+"}, db: "+own, "")

	var result struct{ DeletedVolumes, KeptVolumes []struct{ Name string } }
	e2e.ParseJSON(t, []byte(p.Run("down", "--volumes", "-o", "json")), &result)
	if got := fmt.Sprint(result); got != "{[{db:own}] [{old:own}]}" {
		t.Errorf("down --volumes deleted and kept %s", got)
	}
	e2e.Await(t, "the volumes to reach the trash", func() bool {
		list := string(e2e.CLI(t, "volume", "list"))
		if strings.Contains(list, "unavailable") {
			t.Errorf("a deleted volume is listed as unavailable:\n%s", list)
		}
		return strings.Count(list, "trashed") == 2
	})
}
