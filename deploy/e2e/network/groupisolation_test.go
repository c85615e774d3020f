package network

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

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
	web := peer{name: "web", at: shop, container: true, dualStack: true, port: 8080, hostPort: 31000}
	other := peer{name: "other", at: shop, container: true, port: 8080, hostPort: 31001, fields: e2e.Object{"id": "/other/web"}}
	// Tasks reach each other over IPv6 only at their machine's address.
	host := peer{name: "host", at: shop, dualStack: true, port: 31002}
	vault := peer{name: "vault", at: shop, dualStack: true, port: 31003, fields: e2e.Object{"id": "/other/vault"}}
	shopIPv6 := addIPv6(t, shop)
	inBothFamilies := func(p peer) []string {
		return []string{fmt.Sprintf("%s:%d", shop.Address, p.port), fmt.Sprintf("[%s]:%d", shopIPv6, p.port)}
	}
	for _, p := range []peer{db, web, other, host, vault} {
		office.AsRoot("service", "run", definitionFile(t, p.definition("1")))
	}
	const remote, local = "db.shop.muster:8080", "web.shop.muster:8080"
	inShop := append(inBothFamilies(host), remote, local)
	reachAll := func(targets []string) {
		for _, target := range targets {
			_, err := other.reach(target)
			e2e.NoError(t, err)
		}
	}
	reachAll(append(inBothFamilies(vault), inShop...))
	overIPv6, err := web.reach(inBothFamilies(host)[1])
	e2e.NoError(t, err)

	vault.fields["allowFrom"] = []string{web.id()}
	office.AsRoot("service", "run", definitionFile(t, vault.definition("1")))
	office.AsRoot("group", "set", "/other", "--cpus", "1")
	office.AsRoot("group", "set", "/shop", "--isolated")
	for _, target := range append(inBothFamilies(vault), inShop...) {
		other.awaitBlocked(target)
	}
	other.awaitBlocked("[" + overIPv6.clientAddress + "]:8080")
	_, err = web.reach(inBothFamilies(vault)[0])
	e2e.NoError(t, err)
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
	reachAll(inShop)
}
