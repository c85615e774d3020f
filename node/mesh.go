package node

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"net"
	"net/netip"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"muster/consensus"
	"muster/isolate/lib/backoff"
	"muster/node/agent"
	"muster/node/agent/machine"
	"muster/node/fleet/nodesettings"
	"muster/node/fleet/rollout"
	"muster/node/fleet/upgrade"
	"muster/node/frameworks/builtin"
	"muster/node/frameworks/jobs/results"
	"muster/node/images"
	"muster/node/link"
	"muster/node/membership/secure"
	"muster/node/migrate"
	"muster/node/network"
	"muster/node/peers"
	"muster/node/rewind"
	"muster/node/secrets"
	"muster/node/users/userapi"
	"muster/node/volumes/wire"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/p2p"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/hostaddr"
	"muster/p2p/identity"
	"muster/p2p/tunnel/sharedport"
)

// leaderLocator finds the leader in the mesh's directory.
type leaderLocator struct{ d *directory.Directory }

func (c leaderLocator) Leader() (link.Leadership, bool) {
	l, ok := c.d.Leadership()
	return link.Leadership{Peer: string(l.Leader), Term: l.Term}, ok
}

func (c leaderLocator) Followers() int { return c.d.Size() }

func (c leaderLocator) Changed() <-chan struct{} { return c.d.CoreChanged() }

func (n *Node) dialLink(ctx context.Context, peer, protocol string) (link.Stream, error) {
	return n.mesh.DialEarly(ctx, identity.PeerID(peer), protocol)
}

// runGatewayLink maintains the gateway's connection to the leader. In a large cluster, a worker connects only when it
// first serves a framework or an operator. Most workers never do, which saves the leader thousands of connections after
// a failover.
func (n *Node) runGatewayLink(ctx context.Context) error {
	if d := n.mesh.Directory(); d.Size() > directory.SmallCluster && !d.IsVoter(n.mesh.ID()) {
		select {
		case <-ctx.Done():
			return nil
		case <-n.gateway.FirstUse():
		}
	}
	return n.gateways.Run(ctx, n.gateway)
}

// registerProtocols publishes this node's record and registers its handlers for streams from other members.
func (n *Node) registerProtocols() error {
	n.mesh.SetAdmitter(n.admin)
	r := n.record()
	if err := n.mesh.Publish(r); err != nil {
		return err
	}
	n.labels = r.Labels
	gateways := n.gatewayGuard()
	handleLinks(n, agentProtocol, n.heartbeats, n.checkAgent, link.NewAgentPacer())
	handleLinks(n, gatewayProtocol, gateways, n.admin.CheckMember, nil)
	n.mesh.Handle(network.Protocol, peers.LimitLinks(n.peers.IsConfined, func(ctx context.Context, s host.Stream) {
		n.logStreamClosed(network.Protocol, s, n.network.ServeMap(ctx, s))
	}))
	n.mesh.Handle(network.LookupProtocol, peers.LimitLinks(n.peers.IsConfined, func(ctx context.Context, s host.Stream) {
		n.logStreamClosed(network.LookupProtocol, s, n.network.ServeLookup(ctx, s))
	}))
	n.mesh.Handle(rewind.Protocol, n.serveWitness)
	n.mesh.Handle(shutdownProtocol, peers.LimitLinks(n.peers.IsConfined, n.serveShutdown))
	if n.suspended == nil {
		n.mesh.Handle(wire.Protocol, n.volumes.ServeStream)
		n.mesh.DrainOnReplace(wire.Protocol)
		n.mesh.Handle(results.Protocol, peers.LimitLinks(n.peers.IsConfined, n.serveResults))
		n.mesh.DrainOnReplace(results.Protocol)
	}
	n.mesh.Handle(link.ViewProtocol, peers.LimitLinks(n.peers.IsConfined, func(ctx context.Context, s host.Stream) {
		peer := string(s.RemotePeer())
		err := link.ServeFilteredView(ctx, s, n.viewForMember(peer), gateways.ViewFilter(peer))
		n.logStreamClosed(link.ViewProtocol, s, err)
	}))
	return nil
}

func (n *Node) logStreamClosed(what string, s host.Stream, err error) {
	n.log.Debug("link served", "protocol", what, "peer", s.RemotePeer(), "err", err)
}

// agentEndpoint connects this node's agent to its link. It watches for the agent's registration, so that the node can
// publish the agent ID as soon as the leader has assigned it.
type agentEndpoint struct {
	*agent.Agent
	n *Node
}

func (e agentEndpoint) Receive(m *protocol.MasterToAgent) error {
	err := e.Agent.Receive(m)
	if id := m.GetRegistered().GetAgentId().GetValue(); err == nil && id != "" && id != e.n.agentID.Swap(id) {
		backoff.Wake(e.n.reannounce)
	}
	return err
}

// repeatHeartbeat handles an agent's heartbeat that has arrived as a flag in the mesh's heartbeat.
func (n *Node) repeatHeartbeat(from identity.PeerID) {
	if err := n.heartbeats.Repeat(string(from)); err != nil {
		n.log.Debug("failed to record an agent's heartbeat", "peer", from, "err", err)
	}
}

var bootID = sync.OnceValues(machine.BootID)

// record returns the directory record that this node publishes about itself.
func (n *Node) record() directory.Record {
	apis := n.cfg.APIAddresses()
	r := directory.Record{
		Name: n.cfg.Name, API: apis[0], AgentAPI: n.cfg.AdvertisedAgentAPI(), Version: n.cfg.Version, Started: adjustForClockStep(n.started),
		Labels: map[string]string{peers.RoleLabel: n.role(), peers.VotersLabel: strconv.Itoa(n.cfg.Voters)},
	}
	if label := peers.FormatAPIs(apis, n.cfg.AdvertiseName); label != "" {
		r.Labels[peers.APIsLabel] = label
	}
	r.Labels[peers.KindsLabel] = strconv.Itoa(n.machine.Trial.LimitOperationKind(registry.NewestKind()))
	if kind := n.machine.Trial.PreviousOperationKind(); kind > 0 {
		r.Labels[rollout.PreviousKindsLabel] = strconv.Itoa(kind)
	}
	r.Labels[peers.ArchitectureLabel] = runtime.GOARCH
	if id, err := bootID(); err == nil { // otherwise the agent does not start, and reports the error
		r.Labels[peers.BootLabel], _, _ = strings.Cut(id, "-")
	}
	r.Labels[upgrade.Label] = n.installer.Consent()
	r.Labels[peers.RankedLabel] = "yes"
	r.Labels[builtin.JobDeltasLabel] = "yes"
	r.Labels[nodesettings.Label] = n.ownSettings.Revision()
	r.Labels[userapi.Label] = "yes"
	secure.AddLabels(r.Labels, &n.cfg, n.auth)
	if r.Labels[secrets.DirLabel] = "no"; n.cfg.SecretDir != "" {
		r.Labels[secrets.DirLabel] = "yes"
	}
	if n.machine.Images != nil {
		r.Labels[images.Label] = "yes"
	}
	if n.cfg.IngressNode {
		r.Labels[peers.IngressLabel] = "yes"
	}
	for label, text := range map[string]string{peers.HostLabel: n.cfg.Hostname, peers.AgentLabel: n.agentID.Load().(string)} {
		if text != "" && len(text) <= peers.MaxLabelLength {
			r.Labels[label] = text
		}
	}
	if n.cfg.Zone != "" || n.cfg.Region != "" {
		r.Labels[peers.ZoneLabel] = n.cfg.Region + "/" + n.cfg.Zone
	}
	if n.suspended != nil {
		r.Labels[peers.SuspendedLabel] = n.describeSuspension()
	}
	if n.departure.IsLeaving() {
		r.Labels[peers.LeavingLabel] = "yes"
	}
	switch s := n.quorum.Status(); {
	case s.Fault != nil:
		r.Labels[peers.FaultLabel] = shortFault(s.Fault)
	case s.LogLost:
		r.Labels[peers.LogLostLabel] = "yes"
	case s.Role == consensus.Leader || s.Role == consensus.Voter || s.Role == consensus.Standby:
		if n.reaches > 0 {
			r.Labels[peers.ReachableCountLabel] = strconv.Itoa(1 << (bits.Len(uint(n.reaches)) - 1))
		}
	}
	return r
}

// shortFault describes a disk fault without its long file paths. /muster/v1/quorum reports the full error.
func shortFault(fault error) string {
	if errno, ok := errors.AsType[syscall.Errno](fault); ok {
		return fmt.Sprintf("its disk %s: %s", consensus.ErrStorage, errno.Error())
	}
	return fmt.Sprintf("%.200s", fault)
}

// role returns this node's effective role, which both its certificate and its settings limit. A promotion takes
// effect only after a restart, because the node does not run Raft until then.
func (n *Node) role() string {
	granted := registry.IntersectRoles(n.initialRole, n.mesh.Certificate().Role)
	return registry.IntersectRoles(granted, n.cfg.Role)
}

// meshConfig returns the mesh configuration, including listen and bootstrap addresses.
func (n *Node) meshConfig() p2p.Config {
	cfg := p2p.Config{
		Dir: n.cfg.IdentityDir(), Listen: n.cfg.MeshListen(), Advertise: n.cfg.MeshAdvertised(), Name: n.cfg.Name, NoMDNS: n.cfg.NoMDNS,
		Reachability: n.cfg.Reachability, Bootstrap: n.cfg.BootstrapAddresses(), MayLead: registry.MayVote,
		DNSNames: n.cfg.MeshNames(), NamePort: n.cfg.AdvertisePort, OnAgentAlive: n.repeatHeartbeat, Log: n.log,
		Confines: func(role string) bool { return !registry.MayVote(role) && n.auth.Secured() },
		Releases: migrate.ReleaseRule(),
	}
	if n.machine.Network.ClusterNetwork {
		cfg.ListenUDP, cfg.SkipAddress = listenSharedUDP, hostaddr.InClusterNetwork
	}
	return cfg
}

// adjustForClockStep corrects a timestamp that this process took earlier for any jumps of the wall clock since then.
// For example, a machine without a battery-backed clock boots years in the past. The correction is rounded to a minute,
// because every change is published to the other members.
func adjustForClockStep(t time.Time) time.Time {
	set := time.Now().Round(0).Sub(t.Round(0)) - time.Since(t)
	return t.Add(set.Round(time.Minute))
}

// listenSharedUDP opens the mesh's socket on the UDP port that it shares with the tunnel.
func listenSharedUDP(address netip.AddrPort) (*net.UDPConn, error) {
	return sharedport.Listen(address, sharedport.QUIC)
}
