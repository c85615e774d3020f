package node

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"strconv"
	"syscall"
	"time"

	"muster/consensus"
	"muster/node/agent"
	"muster/node/link"
	"muster/node/peers"
	"muster/offers/protocol"
	"muster/offers/registry"
	"muster/p2p"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// compass finds the leader in the mesh's directory.
type compass struct{ d *directory.Directory }

func (c compass) Leader() (link.Leadership, bool) {
	l, ok := c.d.Leadership()
	return link.Leadership{Peer: string(l.Leader), Term: l.Term}, ok
}

func (c compass) Followers() int { return c.d.Len() }

func (c compass) Changed() <-chan struct{} { return c.d.Changed() }

func (n *Node) dialLink(ctx context.Context, peer, protocol string) (link.Stream, error) {
	return n.mesh.DialEarly(ctx, identity.PeerID(peer), protocol)
}

// accept registers what other members may ask of this node.
func (n *Node) accept() error {
	n.mesh.SetAdmitter(n.leader)
	r := n.record()
	if err := n.mesh.Publish(r); err != nil {
		return err
	}
	n.labels = r.Labels
	n.mesh.Handle(agentProtocol, func(ctx context.Context, s host.Stream) {
		port := guarded[*protocol.AgentToMaster, *protocol.MasterToAgent]{n.master.Agents(), n.master.Leading, n.leader.RunsTasks}
		n.ended(agentProtocol, s, link.Serve(ctx, s, string(s.RemotePeer()), port))
	})
	n.mesh.Handle(gatewayProtocol, func(ctx context.Context, s host.Stream) {
		port := guarded[*protocol.GatewayToMaster, *protocol.MasterToGateway]{n.master.Gateways(), n.master.Leading, n.leader.IsMember}
		n.ended(gatewayProtocol, s, link.Serve(ctx, s, string(s.RemotePeer()), port))
	})
	n.mesh.Handle(link.ViewProtocol, func(ctx context.Context, s host.Stream) {
		n.ended(link.ViewProtocol, s, link.ServeView(ctx, s, n.shown(string(s.RemotePeer()))))
	})
	return nil
}

func (n *Node) ended(what string, s host.Stream, err error) {
	n.log.Debug("link served", "protocol", what, "peer", s.RemotePeer(), "err", err)
}

// enrolled is this node's agent as its link knows it. The node tells all others which agent
// is its own as soon as the leader has taken it up.
type enrolled struct {
	*agent.Agent
	n *Node
}

func (e enrolled) Receive(m *protocol.MasterToAgent) error {
	err := e.Agent.Receive(m)
	if id := m.GetRegistered().GetAgentId().GetValue(); err == nil && id != "" && id != e.n.agentID.Swap(id) {
		select {
		case e.n.enrolled <- struct{}{}:
		default: // it is to look already
		}
	}
	return err
}

// record is what this node tells the others about itself.
func (n *Node) record() directory.Record {
	r := directory.Record{
		Name: n.cfg.Name, API: n.cfg.AdvertisedAPI(), AgentAPI: n.cfg.AdvertisedAgentAPI(), Version: n.cfg.Version, Started: byNow(n.started),
		Labels: map[string]string{peers.RoleLabel: n.role(), peers.VotersLabel: strconv.Itoa(n.cfg.Voters), peers.KindsLabel: strconv.Itoa(registry.NewestKind())},
	}
	r.Labels[peers.RankedLabel] = "yes"
	for label, text := range map[string]string{peers.HostLabel: n.cfg.Hostname, peers.AgentLabel: n.agentID.Load().(string)} {
		if text != "" && len(text) <= peers.LongestLabel {
			r.Labels[label] = text
		}
	}
	if n.cfg.Zone != "" || n.cfg.Region != "" {
		r.Labels[peers.ZoneLabel] = n.cfg.Region + "/" + n.cfg.Zone
	}
	if n.isLeaving.Load() {
		r.Labels[peers.LeavingLabel] = "yes"
	}
	switch s := n.quorum.Status(); {
	case s.Fault != nil:
		r.Labels[peers.FaultLabel] = brief(s.Fault)
	case s.Lost:
		r.Labels[peers.LostLabel] = "yes"
	case s.Role == consensus.Leader || s.Role == consensus.Voter || s.Role == consensus.Standby:
		if count := peers.Answering(n.mesh.Directory().Nodes()); count > 0 {
			r.Labels[peers.ReachesLabel] = strconv.Itoa(1 << (bits.Len(uint(count)) - 1))
		}
	}
	return r
}

// brief tells a fault of a disk without the paths, which are long; /muster/v1/quorum has it whole.
func brief(fault error) string {
	var errno syscall.Errno
	if errors.As(fault, &errno) {
		return fmt.Sprintf("its disk %s: %s", consensus.ErrStorage, errno.Error())
	}
	return fmt.Sprintf("%.200s", fault)
}

// role is what this node may do: what both its membership and its settings allow.
func (n *Node) role() string {
	member := n.mesh.Certificate().Role
	vote := registry.MayVote(member) && registry.MayVote(n.cfg.Role)
	tasks := registry.RunsTasks(member) && registry.RunsTasks(n.cfg.Role)
	switch {
	case vote && tasks:
		return registry.RoleAny
	case vote:
		return registry.RoleVoter
	case tasks:
		return registry.RoleWorker
	}
	return registry.RoleGateway
}

// meshConfig is how the mesh listens and whom it knows.
func (n *Node) meshConfig() p2p.Config {
	return p2p.Config{
		Dir: n.cfg.IdentityDir(), Listen: n.cfg.MeshListen(), Advertise: n.cfg.MeshAdvertised(), Name: n.cfg.Name, NoMDNS: n.cfg.NoMDNS,
		Reachability: n.cfg.Reachability, Bootstrap: n.cfg.BootstrapAddresses(), MayLead: registry.MayVote, Log: n.log,
	}
}

// byNow is a time of this process by the clock as it is now. A machine without a battery starts years in the past, until
// it is told the time. Less than a minute is left as it is, for the others are told of each change.
func byNow(t time.Time) time.Time {
	set := time.Now().Round(0).Sub(t.Round(0)) - time.Since(t)
	return t.Add(set.Round(time.Minute))
}
