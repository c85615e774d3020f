package network

import (
	"context"
	"errors"
	"net/netip"
	"sync"

	"muster/node/config"
	"muster/node/netmap"
	"muster/node/network/ingress"
	"muster/node/network/ingress/certs"
	"muster/node/network/ingress/login"
	"muster/node/network/ingress/proxy"
	"muster/node/network/paths"
	"muster/node/network/publish"
	"muster/p2p/tunnel"
)

const dnsPort = 53

func daemonPorts(cfg config.Config) []uint16 {
	_, apiPort := config.HostPort(cfg.API)
	_, agentPort := config.HostPort(cfg.AgentAPI)
	return []uint16{uint16(cfg.MeshPort), uint16(apiPort), uint16(agentPort)}
}

// ReservedPorts returns the ports that Kubernetes Services cannot use, apart from those of the ingress.
func ReservedPorts(cfg config.Config) []uint16 {
	return append(daemonPorts(cfg), dnsPort, publish.SSHPort)
}

// ReleaseDaemonPorts stops an ingress proxy or port forwarder that was started with earlier settings, and holds a port
// that the daemon now needs. Call it before the daemon listens. The Feature restarts them if they are still needed.
func ReleaseDaemonPorts(ctx context.Context, cfg config.Config) error {
	dir, ports := cfg.ClusterNetworkDir(), daemonPorts(cfg)
	return errors.Join(ingress.ReleasePorts(ctx, dir, ports), publish.ReleasePorts(ctx, dir, ports))
}

// newIngress returns the node's ingress, or nil if it is not an ingress node.
func (f *Feature) newIngress() (*ingress.Ingress, error) {
	if !f.cfg.Node.IngressNode {
		return nil, nil
	}
	address, err := netip.ParseAddr(f.cfg.Node.IngressListen)
	if err != nil {
		return nil, err
	}
	trusted, err := f.cfg.Node.TrustedProxies()
	if err != nil {
		return nil, err
	}
	return ingress.New(ingress.Config{
		Proxy: proxy.Config{
			MapDir: f.cfg.Node.ClusterNetworkDir(), Address: address,
			HTTPPort: uint16(f.cfg.Node.IngressHTTPPort), HTTPSPort: uint16(f.cfg.Node.IngressHTTPSPort),
			Reserved:       append(daemonPorts(f.cfg.Node), dnsPort),
			TrustedProxies: trusted, ProxyProtocol: f.cfg.Node.IngressProxyProtocol,
		},
		Certificates: certs.Config{
			FileDir: f.cfg.Node.IngressCertDir,
			ACME:    certs.ACME{Directory: f.cfg.Node.ACMEDirectoryURL(), Email: f.cfg.Node.ACMEEmail, CAFile: f.cfg.Node.ACMECAFile},
			Map:     f.Local.Map, Sync: f.cfg.SyncCertificates, AwaitChange: f.cfg.AwaitCertificateChange,
		},
		Login: login.Config{
			URL: f.cfg.Node.IngressLoginURL, Map: f.Local.Map, Users: f.cfg.Users.Table, FetchKey: f.cfg.FetchLoginKey,
			APIAddresses: func() []string { return f.cfg.Peers.Endpoints().API },
		},
		Leader: f.cfg.TrafficLeader,
		Detach: f.cfg.Machine.Detach,
	}, f.cfg.Log)
}

// newPublisher returns the supervisor of the node's published ports, or nil if the node opens none.
func (f *Feature) newPublisher() (*publish.Supervisor, error) {
	if !f.cfg.Machine.ClusterNetwork || f.cfg.Node.NoPublishedPorts {
		return nil, nil
	}
	return publish.NewSupervisor(forwarderConfig(f.cfg.Node), f.cfg.Machine.Detach, f.cfg.Log)
}

func forwarderConfig(cfg config.Config) publish.Config {
	reserved := daemonPorts(cfg)
	if !cfg.PublishSSHPort {
		reserved = append(reserved, publish.SSHPort)
	}
	if cfg.IngressNode {
		reserved = append(reserved, uint16(cfg.IngressHTTPPort), uint16(cfg.IngressHTTPSPort))
	}
	return publish.Config{
		Dir: cfg.ClusterNetworkDir(), Reserved: reserved, IPv6: cfg.ContainerIPv6,
		Kernel: cfg.PortForwarding != config.ForwardByRelay, YieldToFirewall: cfg.PortForwarding != config.ForwardInKernel,
	}
}

// runPublisher keeps the published ports open until ctx is done. On a node that opens none, it stops a forwarder that
// was started with earlier settings.
func (f *Feature) runPublisher(ctx context.Context) {
	if f.publisher != nil {
		f.publisher.Run(ctx, f.Local.Map)
	} else if err := publish.Stop(ctx, f.cfg.Node.ClusterNetworkDir()); err != nil && ctx.Err() == nil {
		f.cfg.Log.Warn("failed to close published ports", "err", err)
	}
}

// newTunnel creates the tunnel's key and the daemon's side of the tunnel. It does nothing if the cluster network is
// off.
func (f *Feature) newTunnel() (err error) {
	if !f.cfg.Machine.ClusterNetwork {
		return nil
	}
	if f.key, err = tunnel.PublicKey(f.cfg.Node.ClusterNetworkDir()); err != nil {
		return err
	}
	f.paths = paths.New(paths.Config{
		Dir: f.cfg.Node.ClusterNetworkDir(), Key: f.key, Listen: f.cfg.Node.MeshListen(), Mesh: f.cfg.Mesh, Local: f.Local,
		Request: func(k netmap.Key) { f.follower.Request(k) },
		AcceptEntry: func(ctx context.Context, peer netmap.NodeID, signed []byte) error {
			return f.follower.AcceptEntry(ctx, peer, signed)
		},
		Binary: f.cfg.Machine.NetBinary, Process: f.cfg.Machine.NetProcess, Detach: f.cfg.Machine.Detach, Log: f.cfg.Log,
	})
	return nil
}

// runTunnel runs the tunnel until ctx is done. It stops the tunnel process if the node is removed from the cluster.
func (f *Feature) runTunnel(ctx context.Context) {
	if f.paths == nil {
		return
	}
	if runUntil(ctx, f.removed, f.runTunnelUnlessClone); ctx.Err() == nil {
		f.stopTunnel(ctx)
	}
}

// runTunnelUnlessClone stops the tunnel while this machine is rejected as a clone. It has the original's key and
// addresses, so it would attract the original's traffic.
func (f *Feature) runTunnelUnlessClone(ctx context.Context) {
	for ctx.Err() == nil {
		if clone, changed := f.cfg.Mesh.KnownClone(); clone {
			runUntil(ctx, changed, f.stopTunnel)
		} else {
			runUntil(ctx, changed, f.paths.Run)
		}
	}
}

func (f *Feature) stopTunnel(ctx context.Context) {
	if err := paths.StopProcess(ctx, f.cfg.Node.ClusterNetworkDir()); err != nil && ctx.Err() == nil {
		f.cfg.Log.Warn("failed to stop the tunnel", "err", err)
	}
}

// runIngress supervises the ingress proxy until ctx is done. The proxy process normally keeps running afterwards. It is
// stopped if the ingress has been disabled on this node or the node has been removed from the cluster.
func (f *Feature) runIngress(ctx context.Context) {
	if f.ingress != nil {
		runUntil(ctx, f.removed, f.ingress.Run)
	}
	if ctx.Err() != nil {
		return
	}
	if err := ingress.Remove(ctx, f.cfg.Node.ClusterNetworkDir()); err != nil && ctx.Err() == nil {
		f.cfg.Log.Warn("failed to stop the ingress", "err", err)
	}
}

// runUntil starts a function, and cancels it and returns when ctx is done or stop is closed.
func runUntil(ctx context.Context, stop <-chan struct{}, run func(context.Context)) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	select {
	case <-ctx.Done():
	case <-stop:
	}
	cancel()
	running.Wait()
}

// HandleRemoval stops the tunnel and the ingress of a node that has been removed from the cluster. It may be called
// once.
func (f *Feature) HandleRemoval() { close(f.removed) }
