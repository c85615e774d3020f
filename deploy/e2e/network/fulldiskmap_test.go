//go:build release

package network

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"muster/deploy/e2e"
)

func TestWorkerWithAFullDiskMakesFirstConnections(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	partial := []string{"--cluster-network-map", "partial"}
	c, till, store := e2e.StartShopCompany(t, partial...)
	depot := &e2e.Site{Machine: e2e.NewUnpluggedMachine(t, t.TempDir(), "depot", "198.18.0.4"), Gateway: e2e.InternetGateway}
	e2e.NoError(t, os.MkdirAll(depot.Node.Dir, 0o755))
	e2e.NoError(t, syscall.Mount("tmpfs", depot.Node.Dir, "tmpfs", 0, "size=300m,mode=755"))
	t.Cleanup(func() { e2e.NoError(t, syscall.Unmount(depot.Node.Dir, syscall.MNT_DETACH)) })
	addWorker(c, depot, partial...)
	service := func(name string, at *e2e.Site) peer {
		return peer{name: name, at: at, container: true, port: 8080, hostPort: 31000, fields: e2e.Object{"id": "/" + name}}
	}
	full, client := service("full", depot), service("client", till)
	deployPeers(c, "1", full, client, service("server", store))

	ballast := filepath.Join(depot.Node.Dir, "ballast")
	if os.WriteFile(ballast, make([]byte, 300<<20), 0o600) == nil {
		t.Fatal("the disk is not full")
	}
	defer os.Remove(ballast)
	for target, from := range map[string]peer{"server.muster:8080": full, "full.muster:8080": client} {
		if _, err := from.fetch(target, 20*time.Second); err != nil {
			t.Errorf("%s cannot reach %s: %v", from.name, target, err)
		}
	}
}
