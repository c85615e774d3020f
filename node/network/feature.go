package network

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"

	"muster/isolate/reconcile"
	"muster/node/agent/state"
	"muster/node/config"
	"muster/node/feature"
	"muster/node/frameworks/services/marathon"
	"muster/node/link"
	"muster/node/netmap"
	"muster/node/network/diagnose"
	"muster/node/network/dns"
	"muster/node/network/dns/nameserver"
	"muster/node/network/ingress"
	"muster/node/network/ingress/certs"
	"muster/node/network/ingress/traffic"
	"muster/node/network/ipam"
	"muster/node/network/paths"
	"muster/node/network/publish"
	"muster/node/network/rules"
	"muster/node/peers"
	"muster/node/users"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/p2p"
	"muster/p2p/host"
	"muster/p2p/hostaddr"
	"muster/p2p/identity"
)

// Config connects the cluster network to its node.
type Config struct {
	Node    config.Config
	Machine Machine
	Mesh    *p2p.Mesh
	Peers   *peers.Peers
	Terms   *feature.Terms
	Views   Views
	Users   *users.Replica
	ACLs    *acl.Rules
	Locator link.LeaderLocator
	Agent   interface{ State() *state.Agent }
	// TrafficLeader receives an ingress node's request metrics.
	TrafficLeader traffic.Leader
	// SyncCertificates exchanges an ingress node's certificates with the leader.
	SyncCertificates func(context.Context, certs.Request) (certs.Response, error)
	// FetchLoginKey returns the key that verifies the sessions of routes with login.
	FetchLoginKey func(context.Context) (ed25519.PublicKey, error)
	// AwaitCertificateChange is certs.Config.AwaitChange.
	AwaitCertificateChange func(ctx context.Context, revision string) (string, error)
	Log                    *slog.Logger
}

// Machine holds the host facilities of the cluster network.
type Machine struct {
	// ClusterNetwork is true if the node takes part in the cluster network. Otherwise NetworkOff may give the reason.
	ClusterNetwork bool
	NetworkOff     error
	SharesNetwork  bool               // the node's tasks use the network of netmap.Map.SharedNode
	NetBinary      io.ReaderAt        // the muster-net executable; required if ClusterNetwork is set
	NetProcess     paths.Process      // if set, it runs in place of NetBinary
	Kernel         Kernel             // the node's addresses, routes and rules; nil unless ClusterNetwork is true
	Names          *nameserver.Server // nil if this node does not serve DNS
	Reconciler     *reconcile.Loop    // nil if this daemon does not run containers
	// FilterLinkLocal closes or opens the link-local addresses to a running container. It may be nil.
	FilterLinkLocal func(container string, closed bool) error
	// Detach moves a helper process, such as muster-net, out of the daemon's cgroups. It may be nil.
	Detach func(pid int) error
}

// Feature is one node's part of the cluster network.
type Feature struct {
	Local *LocalMap

	cfg       Config
	leader    *Leader
	follower  *Follower
	lookups   *lookupServer
	rules     *rules.Updater   // nil if the cluster network is off
	ingress   *ingress.Ingress // nil unless this is an ingress node
	paths     *paths.Paths     // nil if the cluster network is off
	key       []byte           // the tunnel's public key
	firewall  firewallCache
	publisher *publish.Supervisor // nil if the node opens no published ports
	removed   chan struct{}       // closed when the node has been removed from the cluster

	settingOwners sync.Mutex // keeps setAgentOwners from replacing a newer result
}

// New assembles the components of the cluster network.
func New(cfg Config) (*Feature, error) {
	pool, err := cfg.Node.AddressPool()
	if err != nil {
		return nil, err
	}
	f := &Feature{cfg: cfg, Local: LoadLocalMap(cfg.Node.ClusterNetworkDir(), netmap.NodeID(cfg.Mesh.ID()), cfg.Log)}
	f.removed = make(chan struct{})
	if err := f.newTunnel(); err != nil {
		return nil, err
	}
	f.rules = f.newRules()
	if f.ingress, err = f.newIngress(); err != nil {
		return nil, err
	}
	if f.publisher, err = f.newPublisher(); err != nil {
		return nil, err
	}
	f.leader = NewLeader(Cluster{
		Terms: cfg.Terms, Views: cfg.Views, Voters: f.voters,
		MachineAddress: func(id netmap.NodeID) netip.Addr {
			d, _ := f.cfg.Mesh.Directory().Node(identity.PeerID(id))
			return peers.MachineAddress(d)
		},
		RemoteIP: func(id netmap.NodeID) netip.Addr { return f.cfg.Mesh.RemoteIP(identity.PeerID(id)) },
	}, pool, f.cfg.Log)
	follow := FollowerConfig{
		Local: f.Local, Locator: cfg.Locator, Dial: f.dialNetworkMap, Log: f.cfg.Log,
		Ingress: f.cfg.Node.IngressNode, SharesNetwork: cfg.Machine.SharesNetwork,
		InQuorum: cfg.Peers.InQuorum, HasTenants: cfg.Users.WhenDeployerLimited(),
	}
	if f.cfg.Machine.ClusterNetwork {
		follow.Report, follow.InQuorum = f.networkReport, f.inQuorum
		follow.Extent, follow.Lookup, follow.Flows = f.extent, f.lookUp, cfg.Machine.Kernel.Flows
		follow.VerifyEntry, follow.Epoch = cfg.Mesh.VerifyMapEntry, cfg.Mesh.Directory().Epoch
		follow.IsRemoved, follow.MachineAddress = cfg.Mesh.IsRemoved, f.machineAddress
	}
	if f.follower, err = NewFollower(follow); err != nil {
		return nil, err
	}
	if err := f.follower.demand.load(cfg.Node.ClusterNetworkDir()); err != nil {
		f.cfg.Log.Warn("ignoring the saved requests for the network map", "err", err)
	}
	f.lookups = &lookupServer{follower: f.follower, leader: f.leader}
	cfg.Machine.Names.SetFetch(f.Fetch, f.follower.Keep)
	cfg.Peers.VerifyAgents = f.verifyAgents
	return f, nil
}

// Run runs the components of the cluster network until ctx is done. None of them stops the node.
func (f *Feature) Run(ctx context.Context) error {
	var components sync.WaitGroup
	defer components.Wait()
	components.Go(func() { f.Local.Save(ctx, f.cfg.Node.ClusterNetworkDir(), f.cfg.Log) })
	components.Go(func() { f.follower.demand.saveLoop(ctx, f.cfg.Node.ClusterNetworkDir(), f.cfg.Log) })
	components.Go(func() { f.trackAgents(ctx) })
	components.Go(func() { f.followLinkLocalRule(ctx) })
	if loop := f.cfg.Machine.Reconciler; loop != nil {
		components.Go(func() { loop.Run(ctx) })
		components.Go(func() { f.Local.watchMachineAddress(ctx, loop.Verify) }) // updates the hosts files of tasks
	}
	if f.rules != nil {
		components.Go(func() { f.rules.Run(ctx) })
		components.Go(func() { f.resetLostConnections(ctx) })
	}
	select {
	case <-ctx.Done():
		return nil
	case <-f.cfg.Mesh.Ready():
	}
	components.Go(func() { f.runTunnel(ctx) })
	components.Go(func() { f.runIngress(ctx) })
	components.Go(func() { f.runPublisher(ctx) })
	if f.cfg.Machine.ClusterNetwork {
		components.Go(func() { f.followSiteHealth(ctx) })
	}
	return f.follower.Run(ctx)
}

// Map returns the node's current network map.
func (f *Feature) Map() *netmap.Map {
	m, _ := f.Local.Map()
	return m
}

// Lead builds the network map during a term.
func (f *Feature) Lead(t *feature.Term) {
	t.OnCommit(f.leader.ObserveCommit)
	t.Go(func(ctx context.Context) { f.leader.Lead(ctx, f.Local.FromLeader()) })
}

// Invalidate makes the leader recheck the inputs of the map. Call it periodically, because some send no notification.
func (f *Feature) Invalidate() { f.leader.Invalidate() }

// Routes declares the endpoints that diagnose the network, and those of the access log.
func (f *Feature) Routes() []feature.Route {
	services := feature.NodeReportRoute(diagnose.ServicesPath, f.networkServicesView)
	routes := []feature.Route{
		feature.NodeReportRoute(diagnose.StatusPath, f.networkStatusView),
		peers.OpenToGroups(services, f.cfg.ACLs, restrictServices),
		feature.NodeReportRoute("/muster/v1/network/links", f.siteLinks),
		{Pattern: "POST " + diagnose.ProbePath, Handle: f.probe, At: feature.OnNamedNode, Forwarders: feature.AnyMember},
	}
	return append(routes, f.accessLogRoutes()...)
}

// ServeMap sends the network map to another member.
func (f *Feature) ServeMap(ctx context.Context, s host.Stream) error {
	if !f.isMember(s.RemotePeer()) {
		return errors.Join(peers.ErrNotMember, s.Reset())
	}
	return f.leader.Serve(ctx, s, netmap.NodeID(s.RemotePeer()))
}

// isMember returns false on a node without the replicated state.
func (f *Feature) isMember(peer identity.PeerID) (found bool) {
	f.cfg.Terms.Read(func(state *registry.State) { found = state.Member(string(peer)) != nil })
	return found
}

// dialNetworkMap opens the stream on which this node receives the network map. On the leader, the stream is an
// in-memory pipe.
func (f *Feature) dialNetworkMap(ctx context.Context, leader string) (net.Conn, error) {
	if leader != string(f.cfg.Mesh.ID()) {
		return f.cfg.Mesh.DialEarly(ctx, identity.PeerID(leader), Protocol)
	}
	return f.leader.Pipe(ctx, netmap.NodeID(leader)), nil
}

func (f *Feature) machineAddress() (netip.Addr, <-chan struct{}) {
	changed := f.cfg.Mesh.Directory().CoreChanged()
	self, _ := f.cfg.Mesh.Directory().Node(f.cfg.Mesh.ID())
	return peers.MachineAddress(self), changed
}

// networkReport returns the information that the leader needs to add this node to the network map.
func (f *Feature) networkReport(ctx context.Context) (*ipam.Report, <-chan struct{}, error) {
	self, _ := f.cfg.Mesh.Directory().Node(f.cfg.Mesh.ID())
	r := &ipam.Report{
		Name: f.cfg.Node.Name, Hostname: f.cfg.Node.Hostname, Site: f.cfg.Node.Site, Ingress: f.cfg.Node.IngressNode,
		Machine: peers.MachineAddress(self), Endpoints: peers.UDPAddresses(self.Addresses), Key: f.key,
	}
	if m := f.Map(); m.Local() != nil {
		r.Holds = m.Local().Blocks
	}
	changed := f.reportNeeds(r)
	lan, certain, err := hostaddr.LAN(ctx, r.Machine)
	if err != nil {
		return nil, nil, err
	}
	if certain {
		r.LAN = lan
	}
	return r, changed, nil
}

// ServiceAddresses returns a service's names, and its virtual IP if the cluster network is in use.
func (f *Feature) ServiceAddresses(id string) marathon.Addresses {
	out, m := marathon.Addresses{Mesos: dns.ServiceName(id)}, f.Map()
	if found := diagnose.ListServices(m, netmap.ServiceName(id)).Services; len(found) > 0 && len(m.Nodes) > 0 {
		out.Name, out.VIP, out.Ports = found[0].Name, found[0].VIP.String(), found[0].Ports
		out.Clients = describeClients(found[0])
	}

	for _, n := range m.Nodes {
		if n.Ingress && !n.Offline {
			out.Ingress = append(out.Ingress, cmp.Or(n.Hostname, n.Name))
		}
	}
	slices.Sort(out.Ingress)
	out.Ingress = out.Ingress[:min(len(out.Ingress), marathon.MaxExampleNodes)]
	out.NoIngress = len(out.Ingress) == 0 && len(m.Nodes) > 0 // without the cluster network, the map lists no node
	return out
}
