package node

import (
	"context"
	"net"
	"net/netip"
	"sync"

	"muster/node/network/paths"
	"muster/p2p/tunnel"
	"muster/p2p/tunnel/sharedport"
)

// newTunnel creates the tunnel's key and the daemon's side of the tunnel. It does nothing if the cluster network is
// off.
func (n *Node) newTunnel(c *clusterNetwork) (err error) {
	if !n.machine.ClusterNetwork {
		return nil
	}
	if c.key, err = tunnel.PublicKey(n.cfg.ClusterNetworkDir()); err != nil {
		return err
	}
	c.paths = paths.New(paths.Config{
		Dir: n.cfg.ClusterNetworkDir(), Key: c.key, Listen: n.cfg.MeshListen(), Mesh: n.mesh, Local: c.local,
		Binary: n.machine.NetBinary, Detach: n.machine.Detach, Log: n.log,
	})
	return nil
}

// runTunnel runs the tunnel until ctx is done. It stops the tunnel process if the node is removed from the cluster.
func (n *Node) runTunnel(ctx context.Context) {
	if n.network.paths == nil {
		return
	}
	member, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { n.network.paths.Run(member) })
	select {
	case <-ctx.Done():
	case <-n.network.removed:
	}
	cancel()
	running.Wait()
	if ctx.Err() != nil {
		return
	}
	if err := paths.StopProcess(ctx, n.cfg.ClusterNetworkDir()); err != nil && ctx.Err() == nil {
		n.log.Warn("failed to stop the tunnel", "err", err)
	}
}

// listenSharedUDP opens the mesh's socket on the UDP port that it shares with the tunnel.
func listenSharedUDP(address netip.AddrPort) (*net.UDPConn, error) {
	return sharedport.Listen(address, sharedport.QUIC)
}
