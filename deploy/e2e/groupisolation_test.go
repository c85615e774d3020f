package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/isolate/isolatetest"
)

// securedPair creates a secured cluster of a voter and a confined worker.
func securedPair(t *testing.T) (voter, worker *location) {
	dir := t.TempDir()
	wan(t)
	voter = &location{machine: newMachine(t, dir, "office", "198.18.0.1")}
	worker = &location{machine: newMachine(t, dir, "shop", "198.18.0.2")}
	var founded struct{ Token string }
	parse(t, voter.runLocal("init", "--admin", "admin", "-o", "json"), &founded)
	voter.begin()
	worker.runLocal("join", founded.Token)
	worker.begin()
	voter.awaitOutput("network check office shop", succeeds, "packet ok")
	return voter, worker
}

func definitionFile(t *testing.T, definition object) string {
	text, err := json.Marshal(definition)
	noError(t, err)
	file := filepath.Join(t.TempDir(), "definition.json")
	noError(t, os.WriteFile(file, text, 0o644))
	return file
}

func TestIsolatedGroupAdmitsOnlyItsOwnTasksAndDownloads_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	office, shop := securedPair(t)
	db := peer{name: "db", at: office, container: true, port: 8080}
	web := peer{name: "web", at: shop, container: true, port: 8080, hostPort: 31000}
	other := peer{name: "other", at: shop, container: true, port: 8080, hostPort: 31001, fields: object{"id": "/other/web"}}
	for _, p := range []peer{db, web, other} {
		office.runLocal("service", "run", definitionFile(t, p.definition("1")))
	}
	const remote, local = "db.shop.muster:8080", "web.shop.muster:8080"
	for _, target := range []string{remote, local} {
		_, err := other.reach(target)
		noError(t, err)
	}

	office.runLocal("group", "set", "/other", "--cpus", "1")
	office.runLocal("group", "set", "/shop", "--isolated")
	for _, target := range []string{remote, local} {
		await(t, target+" to block the other group", func() bool {
			_, err := other.fetch(target, time.Second)
			return strings.Contains(fmt.Sprint(err), "timed out")
		})
	}
	fromWeb, err := web.reach(remote)
	noError(t, err)

	// The packet filter admits the daemon of web's own node, whichever task it downloads for.
	for _, id := range []string{"shop.report", "other.report"} {
		office.runLocal("job", "run", definitionFile(t, object{"id": id, "run": object{
			"cpus": 0.1, "mem": 32, "disk": 0, "networks": []object{{"mode": "container/bridge"}},
			"placement": object{"constraints": []object{{"attribute": "hostname", "operator": "IS", "value": "shop"}}},
			"artifacts": []object{{"uri": "http://" + fromWeb.clientAddress + ":8080/data"}},
			"cmd":       `cat data; perl -MIO::Socket::INET -e 'IO::Socket::INET->new("` + remote + `") and print " connected\n"'`,
		}}))
		office.runLocal("job", "start", id)
	}
	office.awaitOutput("job logs shop.report", succeeds, "/shop/web", "data connected")
	office.awaitOutput("job show other.report", anyExit, "add /other to allowFrom")

	office.runLocal("group", "set", "/shop", "--isolated=false")
	_, err = other.reach(remote)
	noError(t, err)
}
