//go:build release

package e2e

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"muster/isolate/isolatetest"
)

func TestWorkerWithAFullDiskMakesFirstConnections(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	partial := []string{"--cluster-network-map", "partial"}
	c, till, store := newShopCompany(t, partial...)
	depot := &location{machine: unplugged(t, t.TempDir(), "depot", "198.18.0.4"), gateway: internetGateway}
	noError(t, os.MkdirAll(depot.dir, 0o755))
	noError(t, syscall.Mount("tmpfs", depot.dir, "tmpfs", 0, "size=300m,mode=755"))
	t.Cleanup(func() { noError(t, syscall.Unmount(depot.dir, syscall.MNT_DETACH)) })
	c.addWorker(depot, partial...)
	service := func(name string, at *location) peer {
		return peer{name: name, at: at, container: true, port: 8080, hostPort: 31000, fields: object{"id": "/" + name}}
	}
	full, client := service("full", depot), service("client", till)
	c.deploy("1", full, client, service("server", store))

	ballast := filepath.Join(depot.dir, "ballast")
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
