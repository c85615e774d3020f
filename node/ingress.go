package node

import (
	"context"
	"net/netip"
	"sync"

	"muster/node/config"
	"muster/node/ingress"
	"muster/node/ingress/certs"
	"muster/node/ingress/proxy"
	"muster/node/network"
)

const dnsPort = 53

// newIngress returns the node's ingress, or nil if it is not an ingress node.
func (n *Node) newIngress(local *network.Local) (*ingress.Ingress, error) {
	if !n.cfg.IngressNode {
		return nil, nil
	}
	address, err := netip.ParseAddr(n.cfg.IngressListen)
	if err != nil {
		return nil, err
	}
	_, apiPort := config.HostPort(n.cfg.API)
	_, agentPort := config.HostPort(n.cfg.AgentAPI)
	return ingress.New(ingress.Config{
		Proxy: proxy.Config{
			MapDir: n.cfg.ClusterNetworkDir(), Address: address,
			HTTPPort: uint16(n.cfg.IngressHTTPPort), HTTPSPort: uint16(n.cfg.IngressHTTPSPort),
			Reserved: []uint16{uint16(n.cfg.MeshPort), uint16(apiPort), uint16(agentPort), dnsPort},
		},
		Certificates: certs.Config{
			FileDir: n.cfg.IngressCertDir,
			ACME:    certs.ACME{Directory: n.cfg.ACMEDirectoryURL(), Email: n.cfg.ACMEEmail, CAFile: n.cfg.ACMECAFile},
			Map:     local.Map, Sync: n.leader.SyncIngressCertificates,
		},
		Detach: n.machine.Detach,
	}, n.log)
}

// runIngress supervises the ingress proxy until ctx is done. The proxy process normally keeps running afterwards. It is
// stopped if the ingress has been disabled on this node or the node has been removed from the cluster.
func (n *Node) runIngress(ctx context.Context) {
	if n.network.ingress != nil {
		member, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		running.Go(func() { n.network.ingress.Run(member) })
		select {
		case <-ctx.Done():
		case <-n.network.removed:
		}
		cancel()
		running.Wait()
	}
	if ctx.Err() != nil {
		return
	}
	if err := ingress.Remove(ctx, n.cfg.ClusterNetworkDir()); err != nil && ctx.Err() == nil {
		n.log.Warn("failed to stop the ingress", "err", err)
	}
}
