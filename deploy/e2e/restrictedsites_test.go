package e2e

import (
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"muster/deploy/e2e/hosts"
	"muster/isolate/isolatetest"
)

// Three sites can reach only one member, which is not the leader: over IPv6, on port 443, and through a proxy. They join
// with default settings, and their tasks reach all others, also after their daemons have restarted.
func TestRestrictedSitesJoin_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	dir := t.TempDir()
	noError(t, hosts.Bridge("wan", internetGateway+"/24"))
	site := func(name, address string, router *host) *location {
		l := &location{machine: unplugged(t, dir, name, address), router: router}
		if router != nil {
			l.gateway = "192.168.1.1"
		}
		l.boot()
		t.Cleanup(l.shutDown)
		return l
	}
	firewall := func(name, public string, port uint16) *host {
		h, err := hosts.Router(dir, name, public+"/24", "wan")
		router := keep(t, h, err, dir)
		if port != 0 {
			noError(t, router.AllowOnlyTCPPort(port))
		}
		return router
	}
	cloud, door := site("cloud", "198.18.0.1", nil), site("door", "198.18.0.2", nil)
	noError(t, door.Do(func() error { return hosts.SetLinkUp("eth0", "fd00:5055::2/64") }))
	six := site("six", "fd00:5055::3", nil)
	web := site("web", "192.168.1.10", firewall("web-nat", "198.18.0.4", 443))
	office := site("office", "192.168.1.10", firewall("office-nat", "198.18.0.5", 3128))
	plain := site("plain", "198.18.0.7", nil)
	shop := site("shop", "192.168.1.10", firewall("shop-nat", "198.18.0.6", 0))
	proxy := serveConnectProxy(t, internetGateway+":3128")

	c := &company{t: t, cloud: cloud, all: []*location{cloud, door, shop, plain}}
	var created struct{ Token string }
	parse(t, cloud.runLocal("init", "-o", "json"), &created)
	cloud.begin()
	door.runLocal("join", created.Token, "--role", "worker")
	door.begin("--mesh-port", "443")
	for _, l := range []*location{shop, plain} {
		l.runLocal("join", created.Token, "--role", "worker")
		l.begin()
	}
	c.settle()
	parse(t, cloud.runLocal("token", "create", "--role", "worker", "--uses", "3", "-o", "json"), &created)
	six.runLocal("join", created.Token, "--no-mdns")
	web.runLocal("join", created.Token)
	join := office.Command(office.dir, "env", "HTTPS_PROXY="+internetGateway+":3128", office.program, "join", created.Token)
	join.Stderr = t.Output()
	noError(t, office.Do(join.Run))

	restricted, peers := []*location{six, web, office}, []peer{cloud.containerPeer()}
	for _, l := range restricted {
		l.begin()
		c.all, peers = append(c.all, l), append(peers, l.containerPeer())
	}
	c.settle()
	servers := append([]peer{shop.containerPeer(), plain.containerPeer()}, peers...)
	c.deploy("1", servers...)
	for _, l := range restricted {
		l.stopDaemon()
	}
	// The proxy moves to another machine.
	noError(t, proxy.Close())
	noError(t, hosts.SetLinkUp("wan", "198.18.0.99/24"))
	serveConnectProxy(t, "198.18.0.99:3128")
	office.runLocal("join", created.Token, "--http-proxy", "http://198.18.0.99:3128")
	c.settle()
	for _, client := range peers {
		for _, server := range servers {
			_, err := client.reach(server.shortName())
			noError(t, err)
		}
	}
	if log, err := os.ReadFile(cloud.log); err != nil || strings.Contains(string(log), "reachability=relayed") {
		t.Errorf("the public leader counts as being behind NAT (%v)", err)
	}
}

// serveConnectProxy runs an HTTP proxy that allows only tunnels to port 443, as Squid does by default.
func serveConnectProxy(t *testing.T, address string) io.Closer {
	listener, err := net.Listen("tcp", address)
	noError(t, err)
	t.Cleanup(func() { listener.Close() })
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect || !strings.HasSuffix(r.Host, ":443") {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		server, err := net.Dial("tcp", r.Host)
		if err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		defer server.Close()
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		io.WriteString(client, "HTTP/1.1 200 Connection established\r\n\r\n")
		go func() { io.Copy(client, server); client.Close() }()
		io.Copy(server, client)
	}))
	return listener
}
