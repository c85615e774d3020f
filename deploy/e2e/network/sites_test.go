package network

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"muster/deploy/e2e"
)

// With default settings, every task can reach every service by each of the service's names. The traffic between sites
// is encrypted, and nothing but services is reachable.
func TestTasksReachServicesAtAllSites_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c := e2e.StartCompany(t)
	const publicText = "public-8b3e60a5"
	wire := startWiretap(c, marker, publicText)
	var clients []peer
	for _, l := range c.All {
		clients = append(clients, containerPeer(l), hostPeer(l))
	}
	db := peer{name: "db", at: c.ShopB, container: true, port: 5432,
		fields: e2e.Object{"expose": []e2e.Object{{"host": "db.example.org", "port": "http"}}}}
	allowed := containerPeer(c.Office)
	vault := peer{name: "vault", at: c.ShopA, container: true, port: 8200, hostPort: 31002,
		fields: e2e.Object{"allowFrom": []string{allowed.id()}}}
	deployPeers(c, "1", append(slices.Clone(clients), db, vault)...)

	var checks sync.WaitGroup
	for _, client := range clients {
		checks.Go(func() { checkNames(t, client, append(slices.Clone(clients), db)) })
	}
	checks.Wait()
	if t.Failed() {
		return
	}
	checks.Go(func() { checkAllowFrom(t, vault, allowed, clients) })
	for _, l := range []*e2e.Site{c.Office, c.ShopB} {
		checks.Go(func() { checkHostListenerIsHidden(t, l, containerPeer(c.ShopA), hostPeer(c.Cloud)) })
	}
	checks.Wait()

	// Send a final request, which is not encrypted between the client and the ingress node. The capture preserves
	// packet order, so once it has seen this request, it has also seen all earlier packets.
	_, err := e2e.Retry(t, "the ingress", func() (response, error) { return visitIngress(c, "db.example.org", publicText) })
	e2e.NoError(t, err)
	e2e.Await(t, "the capture to see plaintext from the internet", func() bool { return wire.packetsWith(publicText) > 0 })
	for _, l := range c.All {
		if wire.packetsFrom(l) == 0 {
			t.Errorf("captured no packets from %s", l.Name)
		}
	}
	if n := wire.packetsWith(marker); n > 0 {
		t.Errorf("%d packets between the sites contain the tasks' plaintext", n)
	}
}

// checkNames checks that the client reaches the right server through each of that server's names.
func checkNames(t *testing.T, client peer, servers []peer) {
	for _, server := range servers {
		for _, name := range server.names() {
			r, err := client.reach(name)
			if err != nil {
				t.Error(err)
				return
			}
			if r.service != server.id() {
				t.Errorf("%s reached %s at %s, want %s", client.name, r.service, name, server.id())
			}
			// A connection to a host port, or from a task to itself, may be masqueraded.
			viaHostPort := server.hostPort != 0 && strings.Contains(name, ".mesos:")
			keepsSource := client.container && server.container && client.name != server.name && !viaHostPort
			if keepsSource && r.sourceAddress != r.clientAddress {
				t.Errorf("%s connected to %s from %s, but the server saw %s",
					client.name, name, r.clientAddress, r.sourceAddress)
			}
		}
	}
}

// checkAllowFrom checks that only the allowed client can reach the server, whether clients use one of the server's
// names or its IP address.
func checkAllowFrom(t *testing.T, server, allowed peer, clients []peer) {
	own, err := server.reach(allowed.shortName())
	if err != nil {
		t.Error(err)
		return
	}
	targets := append(server.names(), fmt.Sprintf("%s:%d", own.clientAddress, server.port))
	for _, target := range targets {
		if _, err := allowed.reach(target); err != nil {
			t.Error(err)
			return
		}
	}
	var attempts sync.WaitGroup
	defer attempts.Wait()
	for _, client := range clients {
		// Skip the clients that are allowed anyway. A task on the host network has its node's address, and a node may
		// connect to its own containers.
		if client.name == allowed.name || client.at == server.at && !client.container {
			continue
		}
		for _, target := range targets {
			attempts.Go(func() {
				if r, err := client.fetch(target, e2e.AttemptTimeout); err == nil {
					t.Errorf("%s reached %s despite allowFrom: %+v", client.name, target, r)
				}
			})
		}
	}
}

// checkHostListenerIsHidden starts a server directly on a machine, outside any task. It checks that clients at other
// sites cannot reach that server.
func checkHostListenerIsHidden(t *testing.T, l *e2e.Site, clients ...peer) {
	const port = ":9000"
	var listener net.Listener
	if err := l.Do(func() (err error) { listener, err = net.Listen("tcp4", port); return err }); err != nil {
		t.Error(err)
		return
	}
	server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "/not-a-task 1 ", r.RemoteAddr, " ", marker)
	})}
	var work sync.WaitGroup
	work.Go(func() { _ = server.Serve(listener) }) // returns when the server is closed
	defer work.Wait()
	defer server.Close()
	local := hostPeer(l)
	if _, err := local.reach(l.Address + port); err != nil {
		t.Error(err)
	}
	var attempts sync.WaitGroup
	defer attempts.Wait()
	for _, client := range clients {
		for _, name := range []string{local.name, local.name + "-shop.marathon.mesos", l.Name} {
			attempts.Go(func() {
				if _, err := client.reach(fmt.Sprintf("%s:%d", name, local.port)); err != nil {
					t.Error(err)
				}
				if _, err := client.fetch(name+port, e2e.AttemptTimeout); err == nil {
					t.Errorf("%s reached %s%s, which is not a task", client.name, name, port)
				}
			})
		}
	}
}
