package network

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

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
	"muster/node/netmap"
	"muster/offers/extension/composelabel"
)

// Workers with partial maps reach everything on the first attempt, and an offline shop keeps its own services.
func TestWorkersWithPartialMaps_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	partial := []string{"--cluster-network-map", "partial"}
	c, till, store := e2e.StartShopCompany(t, partial...)
	depot := addWorkerSite(c, "depot", "198.18.0.4")
	client, neighbor := containerPeer(till), containerPeer(store)
	server := func(name string, at *e2e.Site) peer {
		return peer{name: name, at: at, container: true, port: 8080, fields: e2e.Object{"id": "/" + name}}
	}
	vault := server("vault", depot)
	vault.fields["allowFrom"] = []string{client.id()}
	deployPeers(c, "1", client, neighbor, server("named", depot), server("numbered", depot), server("stock", store),
		server("unused", c.Cloud))
	var whole *netmap.Map
	awaitMap := func(l *e2e.Site, names ...string) {
		t.Helper()
		for _, name := range names {
			e2e.Await(t, name+" in the map of "+l.Name, func() bool {
				whole = savedMap(l)
				s := whole.Services[name+".muster"]
				return s != nil && len(s.Backends) == 1 && s.Backends[0].State == netmap.Ready
			})
		}
	}
	awaitMap(till, "stock")
	awaitMap(depot, "named", "numbered", "unused")
	e2e.Await(t, "the till to have only its shop and the voter", func() bool {
		m := savedMap(till)
		return m.Scope != nil && len(m.Nodes) == 3 && m.Services["named.muster"] == nil
	})
	endpoint := func(ip netip.Addr) string { return netip.AddrPortFrom(ip, 8080).String() }

	t.Log("an open connection survives the change to a partial map")
	var open net.Conn
	_, err := e2e.Retry(t, "a connection from the depot", func() (_ response, err error) {
		open, err = depot.Node.Dial(t.Context(), "tcp", endpoint(whole.Services["unused.muster"].VIP))
		return response{}, err
	})
	e2e.NoError(t, err)
	defer open.Close()
	depot.StopDaemon()
	depot.Args = append(depot.Args, partial...)
	c.AwaitLeader()
	e2e.Await(t, "a partial map at the depot", func() bool { return savedMap(depot).Scope != nil })
	awaitMap(c.Cloud, "named", "numbered")
	if m := savedMap(depot); m.Coverage("unused.muster") != netmap.AllBackends || len(m.Nodes) != 2 {
		t.Fatalf("the depot must have only itself, the voter and the service that it uses: %+v", m)
	}
	_, err = io.WriteString(open, "GET / HTTP/1.0\r\n\r\n")
	e2e.NoError(t, err)
	reply, err := http.ReadResponse(bufio.NewReader(open), nil)
	e2e.NoError(t, err)
	e2e.NoError(t, reply.Body.Close())

	t.Log("first connections by task address, virtual IP and name")
	_, err = neighbor.fetch(endpoint(whole.Services["named.muster"].Backends[0].Address), e2e.Timeout)
	e2e.NoError(t, err)
	_, err = client.fetch(endpoint(whole.Services["numbered.muster"].VIP), e2e.Timeout)
	e2e.NoError(t, err)
	_, err = client.reach("named:8080") // a resolver can time out on a slow machine
	e2e.NoError(t, err)
	free := whole.Ranges.VIPs[0].Addr().As4()
	free[3] = 200
	if _, err := till.Node.Dial(t.Context(), "tcp", endpoint(netip.AddrFrom4(free))); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a connection to a virtual IP without a service returned %v, want a refusal", err)
	}

	t.Log("allowFrom, Compose networks and a published port")
	member := func(name, network string, at *e2e.Site) peer {
		p := server(name, at)
		p.fields = e2e.Object{"id": "/app/" + name, "labels": e2e.Object{
			"muster.compose.project": "app", "muster.compose.service": name, composelabel.Networks: network,
		}}
		return p
	}
	front, api := member("front", "a", store), member("api", "a", depot)
	front.hostPort, api.fields["publish"] = 31005, []e2e.Object{{"port": 8600, "targetPort": 8080, "nodes": "all"}}
	deployPeers(c, "1", vault, front, api, member("db", "b", c.Cloud))
	_, err = front.reach("api:8080")
	e2e.NoError(t, err)
	_, err = client.reach(till.Address + ":8600")
	e2e.NoError(t, err)
	awaitMap(store, "db.app")
	awaitMap(c.Cloud, "front.app", "db.app")
	e2e.Await(t, "the networks to separate front from db", func() bool {
		_, err := front.fetch(endpoint(whole.Services["db.app.muster"].Backends[0].Address), e2e.AttemptTimeout)
		return err != nil
	})
	_, err = client.reach("vault:8080")
	e2e.NoError(t, err)
	awaitMap(depot, "vault")
	if _, err := neighbor.fetch(endpoint(whole.Services["vault.muster"].Backends[0].Address), e2e.AttemptTimeout); err == nil {
		t.Error("the store has reached the vault")
	}

	t.Log("without a voter and a daemon, and after a reboot")
	c.Cloud.StopDaemon()
	till.StopDaemon()
	for _, name := range []string{"stock", "named"} {
		_, err = client.reach(name + ":8080")
		e2e.NoError(t, err)
	}
	till.Reboot()
	awaitFromMachine(till, neighbor)
	_, err = till.Resolve("named.muster.")
	e2e.NoError(t, err)
	if _, err := till.Resolve("unused.muster."); err == nil || strings.Contains(err.Error(), "no such host") {
		t.Errorf("the lookup of an unknown name returned %v, want a temporary failure", err)
	}
}

// The two workers have never communicated, and the depot's map lacks the till.
func TestUnusedPublishedPortWorksWithoutAVoter_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	partial := []string{"--cluster-network-map", "partial"}
	c, till, store := e2e.StartShopCompany(t, partial...)
	depot := &e2e.Site{Machine: e2e.NewUnpluggedMachine(t, t.TempDir(), "depot", "198.18.0.4"), Gateway: e2e.InternetGateway}
	addWorker(c, depot, partial...)
	const echo = `perl -MIO::Socket::INET -e '$s = IO::Socket::INET->new(LocalPort => 8080, Proto => "udp"); ` +
		`$s->send($d) while $s->recv($d, 99)'`
	deployPeers(c, "1", peer{name: "web", at: depot, container: true, port: 8080, fields: e2e.Object{
		"cmd": echo + ` & exec perl -e "$PROGRAM"`,
		"publish": []e2e.Object{
			{"port": 8600, "targetPort": 8080, "nodes": "pools"},
			{"port": 8600, "targetPort": 8080, "nodes": "pools", "protocol": "udp"},
		},
	}})
	for _, l := range []*e2e.Site{till, store} {
		e2e.Await(t, "the instance in the map of "+l.Name, func() bool {
			s := savedMap(l).Services["web.shop.muster"]
			return s != nil && len(s.Backends) == 1 && s.Backends[0].State == netmap.Ready
		})
	}
	c.Cloud.StopDaemon()
	if m := savedMap(depot); len(m.Nodes) != 2 {
		t.Fatalf("the depot must have only itself and the voter: %+v", m.Nodes)
	}

	t.Log("TCP, after a reboot")
	till.StopDaemon()
	till.Reboot()
	_, err := e2e.Retry(t, "the published port of the till", func() (response, error) {
		_, err := e2e.GetBody(store.Node.Dial, "http://"+till.Address+":8600/", "")
		return response{}, err
	})
	e2e.NoError(t, err)

	t.Log("a single UDP datagram")
	conn, err := till.Node.Dial(t.Context(), "udp", store.Address+":8600")
	e2e.NoError(t, err)
	defer conn.Close()
	sent := time.Now()
	e2e.NoError(t, conn.SetDeadline(sent.Add(e2e.Timeout)))
	_, err = io.WriteString(conn, "?")
	e2e.NoError(t, err)
	_, err = conn.Read(make([]byte, 1))
	e2e.NoError(t, err)
	t.Log("the response took", time.Since(sent))
}

func TestUsedServiceLeavesTheSiteAndWorksWithoutAVoter_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	partial := []string{"--cluster-network-map", "partial"}
	c, till, store := e2e.StartShopCompany(t, partial...)
	depot := &e2e.Site{Machine: e2e.NewUnpluggedMachine(t, t.TempDir(), "depot", "198.18.0.4"), Gateway: e2e.InternetGateway}
	addWorker(c, depot, partial...)
	client, web := containerPeer(till), peer{name: "web", at: till, container: true, port: 8080}
	deployPeers(c, "1", client, web)
	fetch := func() (response, error) { return client.fetch("web:8080", 2*time.Second) }
	_, err := e2e.Retry(t, "the service at the site", fetch)
	e2e.NoError(t, err)
	// Simulate a few idle minutes, after which the kernel has no record of the connection.
	e2e.NoError(t, till.Do(func() error { return netlink.ConntrackTableFlush(netlink.ConntrackTable) }))

	web.at = depot
	deployPeers(c, "2", web)
	e2e.Await(t, "the unused service to leave the store's map", func() bool {
		return savedMap(store).Services["web.shop.muster"] == nil
	})
	e2e.Await(t, "the moved instance in the till's map", func() bool {
		m := savedMap(till)
		s := m.Services["web.shop.muster"]
		return s != nil && len(s.Backends) == 1 && s.Backends[0].Node != m.Self
	})
	c.Cloud.StopDaemon()
	_, err = e2e.Retry(t, "the moved service", fetch)
	e2e.NoError(t, err)
}

// addWorkerSite adds a worker behind its own NAT router.
func addWorkerSite(c *e2e.Company, name, public string) *e2e.Site {
	const gateway = "192.168.2.1"
	t, dir := c.T, c.T.TempDir()
	h, err := hosts.RouterFor(dir, name+"-nat", fmt.Sprint(public, "/24"), "wan", gateway+"/24")
	router := e2e.AdoptHost(t, h, err)
	e2e.NoError(t, router.SetGateway(e2e.InternetGateway))
	l := &e2e.Site{Machine: e2e.NewUnpluggedMachine(t, dir, name, "192.168.2.10"), Gateway: gateway, Router: router}
	addWorker(c, l)
	return l
}

func addWorker(c *e2e.Company, l *e2e.Site, args ...string) {
	t := c.T
	l.PowerOn()
	t.Cleanup(l.ShutDown)
	var created struct{ Token string }
	e2e.ParseJSON(t, c.Cloud.CLI("token", "create", "--role", "worker", "-o", "json"), &created)
	l.JoinWithToken(c.Cloud.Machine, created.Token)
	l.Args = append([]string{"--role", "worker"}, args...)
	l.Start(l.Args...)
	c.All = append(c.All, l)
	c.AwaitLeader()
}

func savedMap(l *e2e.Site) *netmap.Map {
	m, err := netmap.Load(filepath.Join(l.Node.Dir, "cluster-network"))
	e2e.NoError(l.T, err)
	return m
}
