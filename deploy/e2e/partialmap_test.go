package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"muster/deploy/e2e/hosts"
	"muster/isolate/isolatetest"
	"muster/node/netmap"
)

// Workers with partial maps reach everything on the first attempt, and an offline shop keeps its own services.
func TestWorkersWithPartialMaps_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	partial := []string{"--cluster-network-map", "partial"}
	c, till, store := newShopCompany(t, partial...)
	depot := c.addWorkerSite("depot", "198.18.0.4")
	client, neighbor := till.containerPeer(), store.containerPeer()
	server := func(name string, at *location) peer {
		return peer{name: name, at: at, container: true, port: 8080, fields: object{"id": "/" + name}}
	}
	vault := server("vault", depot)
	vault.fields["allowFrom"] = []string{client.id()}
	c.deploy("1", client, neighbor, server("named", depot), server("numbered", depot), server("stock", store),
		server("unused", c.cloud))
	var whole *netmap.Map
	awaitMap := func(l *location, names ...string) {
		t.Helper()
		for _, name := range names {
			await(t, name+" in the map of "+l.name, func() bool {
				whole = l.savedMap()
				s := whole.Services[name+".muster"]
				return s != nil && len(s.Backends) == 1 && s.Backends[0].State == netmap.Ready
			})
		}
	}
	awaitMap(till, "stock")
	awaitMap(depot, "named", "numbered", "unused")
	await(t, "the till to have only its shop and the voter", func() bool {
		m := till.savedMap()
		return m.Scope != nil && len(m.Nodes) == 3 && m.Services["named.muster"] == nil
	})
	endpoint := func(ip netip.Addr) string { return netip.AddrPortFrom(ip, 8080).String() }

	t.Log("an open connection survives the change to a partial map")
	var open net.Conn
	_, err := retry(t, "a connection from the depot", func() (_ response, err error) {
		open, err = depot.daemon.Dial(t.Context(), "tcp", endpoint(whole.Services["unused.muster"].VIP))
		return response{}, err
	})
	noError(t, err)
	defer open.Close()
	depot.stopDaemon()
	depot.args = append(depot.args, partial...)
	c.settle()
	await(t, "a partial map at the depot", func() bool { return depot.savedMap().Scope != nil })
	awaitMap(c.cloud, "named", "numbered")
	if m := depot.savedMap(); m.Coverage("unused.muster") != netmap.AllBackends || len(m.Nodes) != 2 {
		t.Fatalf("the depot must have only itself, the voter and the service that it uses: %+v", m)
	}
	_, err = io.WriteString(open, "GET / HTTP/1.0\r\n\r\n")
	noError(t, err)
	reply, err := http.ReadResponse(bufio.NewReader(open), nil)
	noError(t, err)
	noError(t, reply.Body.Close())

	t.Log("first connections by task address, virtual IP and name")
	_, err = neighbor.fetch(endpoint(whole.Services["named.muster"].Backends[0].Address), testTimeout)
	noError(t, err)
	_, err = client.fetch(endpoint(whole.Services["numbered.muster"].VIP), testTimeout)
	noError(t, err)
	_, err = client.reach("named:8080") // a resolver can time out on a slow machine
	noError(t, err)
	free := whole.Ranges.VIPs[0].Addr().As4()
	free[3] = 200
	if _, err := till.daemon.Dial(t.Context(), "tcp", endpoint(netip.AddrFrom4(free))); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a connection to a virtual IP without a service returned %v, want a refusal", err)
	}

	t.Log("allowFrom, Compose networks and a published port")
	member := func(name, network string, at *location) peer {
		p := server(name, at)
		p.fields = object{"id": "/app/" + name, "labels": object{
			"muster.compose.project": "app", "muster.compose.service": name, netmap.NetworksLabel: network,
		}}
		return p
	}
	front, api := member("front", "a", store), member("api", "a", depot)
	front.hostPort, api.fields["publish"] = 31005, []object{{"port": 8600, "targetPort": 8080}}
	c.deploy("1", vault, front, api, member("db", "b", c.cloud))
	_, err = front.reach("api:8080")
	noError(t, err)
	_, err = client.reach(till.address + ":8600")
	noError(t, err)
	awaitMap(store, "db.app")
	awaitMap(c.cloud, "front.app", "db.app")
	await(t, "the networks to separate front from db", func() bool {
		_, err := front.fetch(endpoint(whole.Services["db.app.muster"].Backends[0].Address), attemptTimeout)
		return err != nil
	})
	_, err = client.reach("vault:8080")
	noError(t, err)
	awaitMap(depot, "vault")
	if _, err := neighbor.fetch(endpoint(whole.Services["vault.muster"].Backends[0].Address), attemptTimeout); err == nil {
		t.Error("the store has reached the vault")
	}

	t.Log("without a voter and a daemon, and after a reboot")
	c.cloud.stopDaemon()
	till.stopDaemon()
	for _, name := range []string{"stock", "named"} {
		_, err = client.reach(name + ":8080")
		noError(t, err)
	}
	till.reboot()
	till.awaitFromMachine(neighbor)
	_, err = till.resolve("named.muster.")
	noError(t, err)
	if _, err := till.resolve("unused.muster."); err == nil || strings.Contains(err.Error(), "no such host") {
		t.Errorf("the lookup of an unknown name returned %v, want a temporary failure", err)
	}
}

// The two workers have never communicated, and the depot's map lacks the till.
func TestUnusedPublishedPortWorksWithoutAVoter_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	partial := []string{"--cluster-network-map", "partial"}
	c, till, store := newShopCompany(t, partial...)
	depot := &location{machine: unplugged(t, t.TempDir(), "depot", "198.18.0.4"), gateway: internetGateway}
	c.addWorker(depot, partial...)
	const echo = `perl -MIO::Socket::INET -e '$s = IO::Socket::INET->new(LocalPort => 8080, Proto => "udp"); ` +
		`$s->send($d) while $s->recv($d, 99)'`
	c.deploy("1", peer{name: "web", at: depot, container: true, port: 8080, fields: object{
		"cmd":     echo + ` & exec perl -e "$PROGRAM"`,
		"publish": []object{{"port": 8600, "targetPort": 8080}, {"port": 8600, "targetPort": 8080, "protocol": "udp"}},
	}})
	for _, l := range []*location{till, store} {
		await(t, "the instance in the map of "+l.name, func() bool {
			s := l.savedMap().Services["web.shop.muster"]
			return s != nil && len(s.Backends) == 1 && s.Backends[0].State == netmap.Ready
		})
	}
	c.cloud.stopDaemon()
	if m := depot.savedMap(); len(m.Nodes) != 2 {
		t.Fatalf("the depot must have only itself and the voter: %+v", m.Nodes)
	}

	t.Log("TCP, after a reboot")
	till.stopDaemon()
	till.reboot()
	_, err := retry(t, "the published port of the till", func() (response, error) {
		_, err := getBody(store.daemon.Dial, "http://"+till.address+":8600/", "")
		return response{}, err
	})
	noError(t, err)

	t.Log("a single UDP datagram")
	conn, err := till.daemon.Dial(t.Context(), "udp", store.address+":8600")
	noError(t, err)
	defer conn.Close()
	sent := time.Now()
	noError(t, conn.SetDeadline(sent.Add(testTimeout)))
	_, err = io.WriteString(conn, "?")
	noError(t, err)
	_, err = conn.Read(make([]byte, 1))
	noError(t, err)
	t.Log("the response took", time.Since(sent))
}

func TestUsedServiceLeavesTheSiteAndWorksWithoutAVoter_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	partial := []string{"--cluster-network-map", "partial"}
	c, till, store := newShopCompany(t, partial...)
	depot := &location{machine: unplugged(t, t.TempDir(), "depot", "198.18.0.4"), gateway: internetGateway}
	c.addWorker(depot, partial...)
	client, web := till.containerPeer(), peer{name: "web", at: till, container: true, port: 8080}
	c.deploy("1", client, web)
	fetch := func() (response, error) { return client.fetch("web:8080", 2*time.Second) }
	_, err := retry(t, "the service at the site", fetch)
	noError(t, err)
	// Simulate a few idle minutes, after which the kernel has no record of the connection.
	noError(t, till.Do(func() error { return netlink.ConntrackTableFlush(netlink.ConntrackTable) }))

	web.at = depot
	c.deploy("2", web)
	await(t, "the unused service to leave the store's map", func() bool {
		return store.savedMap().Services["web.shop.muster"] == nil
	})
	await(t, "the moved instance in the till's map", func() bool {
		m := till.savedMap()
		s := m.Services["web.shop.muster"]
		return s != nil && len(s.Backends) == 1 && s.Backends[0].Node != m.Self
	})
	c.cloud.stopDaemon()
	_, err = retry(t, "the moved service", fetch)
	noError(t, err)
}

// addWorkerSite adds a worker behind its own NAT router.
func (c *company) addWorkerSite(name, public string) *location {
	const gateway = "192.168.2.1"
	t, dir := c.t, c.t.TempDir()
	h, err := hosts.RouterFor(dir, name+"-nat", fmt.Sprint(public, "/24"), "wan", gateway+"/24")
	router := keep(t, h, err, dir)
	noError(t, router.SetGateway(internetGateway))
	l := &location{machine: unplugged(t, dir, name, "192.168.2.10"), gateway: gateway, router: router}
	c.addWorker(l)
	return l
}

func (c *company) addWorker(l *location, args ...string) {
	t := c.t
	l.boot()
	t.Cleanup(l.shutDown)
	var created struct{ Token string }
	parse(t, c.cloud.must("token", "create", "--role", "worker", "-o", "json"), &created)
	l.runLocal("join", created.Token)
	l.args = append([]string{"--role", "worker"}, args...)
	l.begin(l.args...)
	c.all = append(c.all, l)
	c.settle()
}

func (l *location) savedMap() *netmap.Map {
	m, err := netmap.Load(filepath.Join(l.dir, "cluster-network"))
	noError(l.t, err)
	return m
}
