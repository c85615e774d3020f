package network

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestPortOpensOnlyWhereItsServiceMayRunAndObeysTheFirewall_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.StartReachableMachines(t, nil, nil)
	server, other := all[0], all[1]
	server.CLI("service", "run", peerService(t, `id: /db, networks: [{mode: container, name: muster}],
  container: {portMappings: [{name: peer, containerPort: 9000}]},
  publish: [{port: 8001, targetPort: 9000}, {port: 8002, targetPort: 9000, nodes: pools},
    {port: 8003, targetPort: 9000, nodes: all}, {port: 8004, targetPort: 9000, address: 127.0.0.1},
    {port: 9000, endPort: 9009, nodes: instances}]`))
	refuses := func(address string) bool { return strings.Contains(queryPeer("tcp", address), "connection refused") }
	for _, address := range []string{server.Address + ":8001", server.Address + ":9000", other.Address + ":8002"} {
		awaitPeer(t, address, " query", "tcp")
	}
	if !refuses(other.Address + ":8001") {
		t.Error("the port is open on a node where the service may not run")
	}
	for m, want := range map[*e2e.Machine]bool{server: true, other: false} {
		conn, err := m.Node.Dial(t.Context(), "tcp", net.JoinHostPort("127.0.0.1", "8004"))
		if err == nil {
			conn.Close()
		}
		if (err == nil) != want {
			t.Errorf("the loopback port of %s: got %v, want open = %t", m.Name, err, want)
		}
	}

	server.CLI("node", "set", other.Name, "--pool", "shops")
	e2e.Await(t, "the port to close outside the service's pools", func() bool { return refuses(other.Address + ":8002") })
	awaitPeer(t, other.Address+":8003", " query", "tcp")

	// Rules that are added later apply, also to a range. The other ports keep their clients' addresses.
	nft := func(rules string) {
		file := filepath.Join(t.TempDir(), "rules.nft")
		e2e.NoError(t, os.WriteFile(file, []byte(rules+"\n"), 0o644))
		e2e.NoError(t, server.Do(exec.Command("nft", "-f", file).Run))
	}
	nft(`add table inet fw; add chain inet fw input { type filter hook input priority 0; }
add rule inet fw input tcp dport { 8001, 9000 } reject with tcp reset`)
	e2e.Await(t, "the firewall to apply", func() bool {
		return refuses(server.Address+":8001") && refuses(server.Address+":9000")
	})
	awaitPeer(t, server.Address+":8002", e2e.InternetGateway+" query", "tcp")
	nft("flush chain inet fw input; add rule inet fw input tcp dport 8001 drop")
	awaitPeer(t, server.Address+":9000", e2e.InternetGateway+" query", "tcp")
}
