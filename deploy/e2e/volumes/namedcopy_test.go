package volumes

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

func TestDeployerUsesACopyWithoutItsSource_Long(t *testing.T) {
	t.Parallel()
	l := &ledger{t: t, Cluster: e2e.StartClusterWith(t, testbed.Config{
		Nodes: 2, Voters: 1, Workers: 1, Secured: true, Args: []string{"--cluster-network", "off"},
	})}
	office, shop := l.Nodes[0], l.Nodes[1]
	root := e2e.Caller{Node: office}
	root.Must("user", "add", "ann", "--role", "admin")
	team := office.As(root.Must("user", "add", "team", "--role", "deployer", "--group", "/shop"))
	root.Must("group", "set", "/shop", "--allow", "no-image,host-network")
	definition := strings.Replace(notesService, "/db", "/shop/db", 1) + "user: nobody\nstandby: {intervalSeconds: 5}\n"
	await := func(want string, args ...string) {
		t.Helper()
		e2e.Await(t, want, func() bool { out, _ := team.Try(args...); return strings.Contains(out, want) }) // status may fail
	}
	team.Must("service", "run", l.file(definition+fmt.Sprintf("constraints: [[hostname, IS, %s]]", shop.IP)), "--wait=false")
	standby := awaitCopy(t, team.Must, "shop/db", "standby", time.Unix(0, 0))
	live := awaitCopy(t, team.Must, "shop/db", "live", time.Time{})
	await("could not recover from its standby copy", "status")

	shop.Kill()
	file := filepath.Join(t.TempDir(), "db.tar.zst")
	if out := team.Must("volume", "backup", "shop/db", file, "--node", shop.IP); !strings.Contains(out, standby.Name) {
		t.Errorf("got %q, want a backup of the copy %s", out, standby.Name)
	}
	t.Log(team.Must("volume", "verify", standby.Name))
	team.MustFail("muster service run FILE --wait=false", "volume", "recover", "shop/db")
	team.Must("service", "run", l.file(definition), "--wait=false")
	await(`"ready"`, "volume", "show", "shop/db", "-o", "json")
	t.Log(team.Must("volume", "recover", "shop/db"))

	shop.MustStart()
	await("muster volume rm "+live.Name, "status")
	retained := awaitCopy(t, team.Must, "shop/db", "retained", time.Time{})
	await(retained.Time.UTC().Format(time.RFC3339Nano), "volume", "backup", live.Name, file, "-o", "json") // once it is idle
	t.Log(team.Must("volume", "show", "shop/db"))
	team.Must("volume", "rm", live.Name)
	awaitCopy(t, team.Must, "shop/db", "trashed", time.Time{})
	t.Log(team.Must("volume", "recover", live.Name))
}
