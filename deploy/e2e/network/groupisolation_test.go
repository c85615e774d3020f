package network

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
)

func definitionFile(t *testing.T, definition e2e.Object) string {
	text, err := json.Marshal(definition)
	e2e.NoError(t, err)
	file := filepath.Join(t.TempDir(), "definition.json")
	e2e.NoError(t, os.WriteFile(file, text, 0o644))
	return file
}

func TestIsolatedGroupAdmitsOnlyItsOwnTasksAndDownloads_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	office, shop := e2e.StartVoterAndWorker(t)
	db := peer{name: "db", at: office, container: true, port: 8080}
	web := peer{name: "web", at: shop, container: true, port: 8080, hostPort: 31000}
	other := peer{name: "other", at: shop, container: true, port: 8080, hostPort: 31001, fields: e2e.Object{"id": "/other/web"}}
	for _, p := range []peer{db, web, other} {
		office.AsRoot("service", "run", definitionFile(t, p.definition("1")))
	}
	const remote, local = "db.shop.muster:8080", "web.shop.muster:8080"
	for _, target := range []string{remote, local} {
		_, err := other.reach(target)
		e2e.NoError(t, err)
	}

	office.AsRoot("group", "set", "/other", "--cpus", "1")
	office.AsRoot("group", "set", "/shop", "--isolated")
	for _, target := range []string{remote, local} {
		e2e.Await(t, target+" to block the other group", func() bool {
			_, err := other.fetch(target, time.Second)
			return strings.Contains(fmt.Sprint(err), "timed out")
		})
	}
	fromWeb, err := web.reach(remote)
	e2e.NoError(t, err)

	// The packet filter admits the daemon of web's own node, whichever task it downloads for.
	for _, id := range []string{"shop.report", "other.report"} {
		office.AsRoot("job", "run", definitionFile(t, e2e.Object{"id": id, "run": e2e.Object{
			"cpus": 0.1, "mem": 32, "disk": 0, "networks": []e2e.Object{{"mode": "container/bridge"}},
			"placement": e2e.Object{"constraints": []e2e.Object{{"attribute": "hostname", "operator": "IS", "value": "shop"}}},
			"artifacts": []e2e.Object{{"uri": "http://" + fromWeb.clientAddress + ":8080/data"}},
			"cmd":       `cat data; perl -MIO::Socket::INET -e 'IO::Socket::INET->new("` + remote + `") and print " connected\n"'`,
		}}))
		office.AsRoot("job", "start", id)
	}
	office.AwaitOutput("job logs shop.report", e2e.Succeeds, "/shop/web", "data connected")
	office.AwaitOutput("job show other.report", e2e.AnyExit, "add /other to allowFrom")

	office.AsRoot("group", "set", "/shop", "--isolated=false")
	_, err = other.reach(remote)
	e2e.NoError(t, err)
}
