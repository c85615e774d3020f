package network

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"muster/node/netmap"
	"muster/node/network/dns/nameserver"
	"muster/node/network/ingress"
	"muster/node/network/paths"
	"muster/node/network/publish"
	"muster/p2p/tunnel"
)

// DeleteState deletes what a stopped node has saved in dir about its cluster, so that it uses none of it in the next
// one. It first stops the companion processes, which would keep serving the former routes from memory.
func DeleteState(ctx context.Context, dir string) error {
	return errors.Join(ingress.Remove(ctx, dir), publish.Stop(ctx, dir), paths.StopProcess(ctx, dir),
		os.RemoveAll(netmap.SubstitutePath(dir)),
		os.RemoveAll(filepath.Join(dir, netmap.File)), os.RemoveAll(filepath.Join(dir, demandFile)),
		nameserver.DeleteSavedRecords(dir), tunnel.DeleteKey(dir))
}
