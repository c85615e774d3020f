package network

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
)

// serveOutsideCluster runs an HTTP server at an IP address of a machine, and returns its address. Its responses
// resemble a peer's.
func serveOutsideCluster(t *testing.T, at *e2e.Site, ip string) string {
	var l net.Listener
	e2e.NoError(t, at.Do(func() (err error) {
		l, err = net.Listen("tcp", net.JoinHostPort(ip, "0"))
		return err
	}))
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, "outside 1", r.RemoteAddr, marker)
	})}
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	return l.Addr().String()
}

func TestGroupReachesOnlyItsEgressDestinations_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	office, shop := e2e.StartVoterAndWorker(t)
	listed, unlisted := serveOutsideCluster(t, office, office.Address), serveOutsideCluster(t, office, office.Address)
	officeIPv6, _ := addIPv6(t, office), addIPv6(t, shop)
	listedIPv6, unlistedIPv6 := serveOutsideCluster(t, office, officeIPv6), serveOutsideCluster(t, office, officeIPv6)
	db := peer{name: "db", at: office, port: 31001, fields: e2e.Object{"id": "/other/db"}}
	web := peer{name: "web", at: shop, container: true, port: 8080, hostPort: 31000}
	for _, p := range []peer{db, web} {
		office.AsRoot("service", "run", definitionFile(t, p.definition("1")))
	}
	reach := func(targets ...string) {
		for _, target := range targets {
			_, err := web.reach(target)
			e2e.NoError(t, err)
		}
	}
	refuses := func(target string) bool {
		_, err := web.fetch(target, time.Minute)
		return strings.Contains(fmt.Sprint(err), "Connection refused")
	}
	refused := func() bool { return refuses(unlisted) && refuses(unlistedIPv6) }
	reach(unlisted, unlistedIPv6)
	_, err := office.TryAsRoot("group", "set", "/other", "--egress", "none")
	if !strings.Contains(fmt.Sprint(err), "service /other/db uses a network") {
		t.Fatalf("rules for a group in the host's network: got %v", err)
	}

	office.AsRoot("group", "set", "/shop", "--egress", listed+","+listedIPv6)
	e2e.Await(t, "the rules to cover the running task", refused)
	reach(listed, listedIPv6, "db.other.muster:31001")

	for id, uri := range map[string]string{
		"shop.listed": listed, "shop.unlisted": unlisted, "shop.listed6": listedIPv6, "shop.unlisted6": unlistedIPv6,
	} {
		office.AsRoot("job", "run", definitionFile(t, e2e.Object{"id": id, "run": e2e.Object{
			"cpus": 0.1, "mem": 32, "disk": 0, "artifacts": []e2e.Object{{"uri": "http://" + uri + "/data"}},
			"cmd": `cat data; perl -MIO::Socket::INET -e 'IO::Socket::INET->new("` + unlisted + `") or print "$!\n"'`,
		}}))
		office.AsRoot("job", "start", id)
	}
	for _, family := range []string{"", "6"} {
		office.AwaitOutput("job logs shop.listed"+family, e2e.Succeeds, "outside", "Connection refused")
		office.AwaitOutput("job show shop.unlisted"+family, e2e.AnyExit, "add it to the egress rules")
	}

	shop.StopDaemon()
	if shop.Start(); !refused() {
		t.Error("a restart of the daemon has lifted the rules")
	}

	office.StopDaemon()
	shop.StopDaemon()
	e2e.NoError(t, os.Remove(filepath.Join(shop.Node.Dir, "cluster-network", "map.json")))
	if shop.Start(); !refused() {
		t.Error("the loss of the network map has lifted the rules")
	}
	office.Start()
	office.AwaitOutput("group list", e2e.Succeeds, "Egress of /shop: "+listed)

	dir := t.TempDir()
	e2e.NoError(t, os.Mkdir(filepath.Join(dir, "groups"), 0o755))
	e2e.NoError(t, os.WriteFile(filepath.Join(dir, "groups", "shop.yaml"), []byte("id: /shop\n"), 0o644))
	office.AsRoot("apply", dir)
	reach(unlisted, unlistedIPv6)
}
