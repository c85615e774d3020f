package network

import (
	"os"
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/deploy/testbed/hosts"
)

// Three sites can reach only one member, which is not the leader: over IPv6, on port 443, and through a proxy. They join
// with default settings, and their tasks reach all others, also after their daemons have restarted.
func TestRestrictedSitesJoin_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	dir := t.TempDir()
	e2e.NoError(t, hosts.Bridge("wan", e2e.InternetGateway+"/24"))
	site := func(name, address string, router *hosts.Host) *e2e.Site {
		l := &e2e.Site{Machine: e2e.NewUnpluggedMachine(t, dir, name, address), Router: router}
		if router != nil {
			l.Gateway = "192.168.1.1"
		}
		l.PowerOn()
		t.Cleanup(l.ShutDown)
		return l
	}
	firewall := func(name, public string, port uint16) *hosts.Host {
		h, err := hosts.Router(dir, name, public+"/24", "wan")
		router := e2e.AdoptHost(t, h, err)
		if port != 0 {
			e2e.NoError(t, router.AllowOnlyTCPPort(port))
		}
		return router
	}
	cloud, door := site("cloud", "198.18.0.1", nil), site("door", "198.18.0.2", nil)
	e2e.NoError(t, door.Do(func() error { return hosts.SetLinkUp("eth0", "fd00:5055::2/64") }))
	six := site("six", "fd00:5055::3", nil)
	web := site("web", "192.168.1.10", firewall("web-nat", "198.18.0.4", 443))
	office := site("office", "192.168.1.10", firewall("office-nat", "198.18.0.5", 3128))
	plain := site("plain", "198.18.0.7", nil)
	shop := site("shop", "192.168.1.10", firewall("shop-nat", "198.18.0.6", 0))
	proxy := e2e.ServeConnectProxy(t, e2e.InternetGateway+":3128")

	c := &e2e.Company{T: t, Cloud: cloud, All: []*e2e.Site{cloud, door, shop, plain}}
	created := cloud.InitCluster()
	office.Node.Token = created.AdminToken
	cloud.Start()
	door.JoinWithToken(cloud.Machine, created.Token, "--role", "worker")
	door.Start("--mesh-port", "443")
	for _, l := range []*e2e.Site{shop, plain} {
		l.JoinWithToken(cloud.Machine, created.Token, "--role", "worker")
		l.Start()
	}
	c.AwaitLeader()
	e2e.ParseJSON(t, cloud.AsRoot("token", "create", "--role", "worker", "--uses", "3", "-o", "json"), &created)
	six.JoinWithToken(cloud.Machine, created.Token, "--no-mdns")
	web.JoinWithToken(cloud.Machine, created.Token)
	join := office.Command(office.Node.Dir, "env", "HTTPS_PROXY="+e2e.InternetGateway+":3128", office.Node.Muster, "join", created.Token)
	join.Stderr = t.Output()
	e2e.NoError(t, office.Do(join.Run))

	restricted, peers := []*e2e.Site{six, web, office}, []peer{containerPeer(cloud)}
	for _, l := range restricted {
		l.Start()
		c.All, peers = append(c.All, l), append(peers, containerPeer(l))
	}
	c.AwaitLeader()
	servers := append([]peer{containerPeer(shop), containerPeer(plain)}, peers...)
	deployPeers(c, "1", servers...)
	for _, l := range restricted {
		l.StopDaemon()
	}
	// The proxy moves to another machine.
	e2e.NoError(t, proxy.Close())
	e2e.NoError(t, hosts.SetLinkUp("wan", "198.18.0.99/24"))
	e2e.ServeConnectProxy(t, "198.18.0.99:3128")
	office.JoinWithToken(cloud.Machine, created.Token, "--http-proxy", "http://198.18.0.99:3128")
	c.AwaitLeader()
	for _, client := range peers {
		for _, server := range servers {
			_, err := client.reach(server.shortName())
			e2e.NoError(t, err)
		}
	}
	if log, err := os.ReadFile(cloud.Node.Log); err != nil || strings.Contains(string(log), "reachability=relayed") {
		t.Errorf("the public leader counts as being behind NAT (%v)", err)
	}
}
