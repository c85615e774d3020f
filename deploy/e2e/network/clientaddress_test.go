package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

// peerServer responds over TCP and UDP with its peer's address and the first line that it has received.
const peerServer = `
import os, socketserver as s, threading
class Reply:
    def handle(self): self.wfile.write(self.client_address[0].encode() + b" " + self.rfile.readline())
class TCP(Reply, s.StreamRequestHandler): pass
class UDP(Reply, s.DatagramRequestHandler): pass
at = ("", int(os.environ["PORT_PEER"]))
threading.Thread(target=s.UDPServer(at, UDP).serve_forever).start()
s.ThreadingTCPServer(at, TCP).serve_forever()
`

func peerService(t *testing.T, fields string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "peer.yaml")
	text := fmt.Sprintf(`{cpus: 0.1, mem: 64, args: [python3, -c, %q], constraints: [[hostname, IS, node0]],
  healthChecks: [{protocol: TCP, intervalSeconds: 0.5, maxConsecutiveFailures: 0}], %s}`, peerServer, fields)
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// queryPeer returns the response of a peerServer, or the error.
func queryPeer(network, address string) string {
	response, _ := queryPeerFrom(network, address)
	return response
}

// queryPeerFrom also returns the client's address.
func queryPeerFrom(network, address string) (_ string, own netip.AddrPort) {
	c, err := net.DialTimeout(network, address, e2e.Timeout)
	if err != nil {
		return err.Error(), own
	}
	own = netip.MustParseAddrPort(c.LocalAddr().String())
	defer c.Close()
	defer time.AfterFunc(e2e.Timeout, func() { c.Close() }).Stop()
	fmt.Fprintln(c, "query")
	response := make([]byte, 200)
	n, err := c.Read(response)
	if err != nil {
		return err.Error(), own
	}
	return string(response[:n]), own
}

func awaitPeer(t *testing.T, address, want string, networks ...string) {
	t.Helper()
	for _, network := range networks {
		got := ""
		responds := func() bool { got = queryPeer(network, address); return strings.Contains(got, want) }
		if err := testbed.Await(t.Context(), network+" "+address, responds); err != nil {
			t.Fatalf("%v: got %q, want %q", err, got, want)
		}
	}
}

func TestPublishedPortsPassOnTheClientAddress_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartReachableMachines(t, []string{"--ingress"}, nil)
	local, remote := all[0], all[1]
	const bridged = `id: /bridged, allowFrom: [/other], networks: [{mode: container, name: muster}],
  container: {portMappings: [{name: peer, containerPort: 25}]},
  publish: [{port: 25, nodes: instances}, {port: 25, protocol: udp, nodes: instances}]`
	local.CLI("service", "run", peerService(t, bridged))
	local.CLI("service", "run", peerService(t, `id: /host, portDefinitions: [{name: peer, port: 26, protocol: "udp,tcp"}],
  publish: [{port: 26, nodes: all}, {port: 26, protocol: udp, nodes: all},
    {port: 27, targetPort: 26, clientAddress: proxy-v1, nodes: all}, {port: 28, targetPort: 26, clientAddress: hide}]`))
	const preserved = e2e.InternetGateway + " query"
	awaitPeer(t, local.Address+":25", preserved, "tcp", "udp")
	awaitPeer(t, local.Address+":26", preserved, "tcp", "udp")
	awaitPeer(t, local.Address+":28", ".1 query", "tcp")
	awaitPeer(t, remote.Address+":26", ".1 query", "tcp", "udp")
	awaitPeer(t, remote.Address+":27", "PROXY TCP4 "+e2e.InternetGateway+" "+remote.Address, "tcp")

	// A mail port refuses the clients that its server would see with a private address.
	local.CLI("service", "run", peerService(t, `id: /mail, networks: [{mode: container, name: muster}],
  container: {portMappings: [{name: peer, containerPort: 587}]}, expose: [{listen: 2587, port: peer}],
  publish: [{port: 587, nodes: all}, {port: 1587, targetPort: 587, clientAddress: hide, nodes: all}]`))
	e2e.NoError(t, errors.Join(hosts.SetLinkUp("wan", "2001:db8::254/64"),
		local.Do(func() error { return hosts.SetLinkUp("eth0", "2001:db8::1/64") })))
	awaitPeer(t, local.Address+":587", preserved, "tcp")
	awaitPeer(t, remote.Address+":1587", ".1 query", "tcp")
	awaitPeer(t, "[2001:db8::1]:1587", ".1 query", "tcp")
	e2e.Await(t, "the problem of the ingress", func() bool {
		return strings.Contains(string(local.CLI("status")), "cannot expose TCP port 2587")
	})
	for _, address := range []string{
		"[2001:db8::1]:25", "[2001:db8::1]:587", remote.Address + ":587", local.Address + ":2587",
	} {
		if got := queryPeer("tcp", address); strings.Contains(got, "query") {
			t.Errorf("%s is not refused: the server saw %q", address, got)
		}
	}

	// Clients in a second network of the machine also get responses.
	if err := errors.Join(hosts.SetLinkUp("wan", "198.19.0.254/24"),
		local.Do(func() error { return hosts.SetLinkUp("eth0", "198.19.0.1/24") })); err != nil {
		t.Fatal(err)
	}
	awaitPeer(t, "198.19.0.1:25", "198.19.0.254 query", "tcp", "udp")
	awaitPeer(t, "198.19.0.1:26", "198.19.0.254 query", "tcp")
	awaitPeer(t, "198.19.0.1:26", " query", "udp")

	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for _, network := range []string{"tcp", "udp"} {
		clients.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
				if got := queryPeer(network, local.Address+":25"); !strings.HasPrefix(got, preserved) {
					t.Errorf("%s during an update or without the daemon: %s", network, got)
				}
			}
		})
	}
	local.CLI("service", "run", peerService(t, bridged+", env: {VERSION: v2}"))
	local.Node.Kill()
	awaitPeer(t, local.Address+":26", preserved, "tcp", "udp")
	stop()
	clients.Wait()

	// The daemon can move to ports that the ingress and the forwarder still hold.
	local.Start("--mesh-port", "443", "--agent-api", "127.0.0.1:28")
	e2e.AwaitLeader(t, all)
	awaitPeer(t, local.Address+":25", preserved, "tcp")
}
