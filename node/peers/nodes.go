package peers

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// Nodes returns the members that this node knows.
func (p *Peers) Nodes(ctx context.Context) NodesView {
	p.mesh.AwaitDirectory(ctx)
	leadership, quorum := p.Leadership(), p.quorum.Status()
	out := NodesView{ClusterID: p.mesh.ClusterID(), Cluster: p.mesh.ClusterName(), Leader: leadership.Leader, Term: leadership.Term, Nodes: []NodeView{}}
	role := map[identity.PeerID]string{}
	for _, v := range leadership.Voters {
		role[v] = "voter"
	}
	if len(role) == 0 { // no leader has been announced yet
		for _, v := range quorum.Voters {
			role[identity.PeerID(v.ID)] = "voter"
		}
	}
	if leadership.Leader != "" {
		role[leadership.Leader] = "leader"
	}
	for _, s := range quorum.Standbys {
		role[identity.PeerID(s.ID)] = "standby"
	}
	agents := sync.OnceValue(p.registeredAgents)
	known := p.mesh.Directory().SharedNodes()
	for _, d := range known {
		called := IdentifiersOf(d)
		if called.Hostname == "" { // it is too long for a label, or a confined node may not claim it
			info := agents()[string(d.Peer)].GetInfo()
			called.Hostname, called.Agent = info.GetHostname(), info.GetId().GetValue()
		}
		if d.Labels[SuspendedLabel] != "" { // it has not read its agent ID
			called.Agent = agents()[string(d.Peer)].GetInfo().GetId().GetValue()
		}
		out.Nodes = append(out.Nodes, NodeView{
			Peer: d.Peer, Name: d.Name, Hostname: called.Hostname, AgentID: called.Agent, Role: cmp.Or(role[d.Peer], nonQuorumRole(d.Labels)), Alive: d.Alive, Self: d.Peer == p.mesh.ID(),
			NoTasks: !registry.RunsTasks(d.Labels[RoleLabel]), API: d.API, AgentAPI: d.AgentAPI, Version: d.Version, Zone: d.Labels[ZoneLabel], Fault: d.Labels[FaultLabel],
			Suspended: d.Labels[SuspendedLabel], LogLost: d.Labels[LogLostLabel] != "",
			Started: d.Started, LastSeen: d.LastSeen, Address: called.Address, Architecture: d.Labels[ArchitectureLabel],
			Addresses: d.Addresses, Via: p.mesh.ConnectionType(d.Peer), Refuses: p.refusedBy(d.Peer),
			Format: int(p.SupportedFormat(string(d.Peer))), APIs: apisOf(d),
		})
	}
	for _, m := range p.missing(known) {
		m.Role = cmp.Or(role[m.Peer], m.Role)
		out.Nodes = append(out.Nodes, m)
	}
	out.Nodes = markOldReleases(out.Nodes, p.mesh.OldReleases(), role)
	for i, n := range out.Nodes {
		out.Nodes[i].Confined = p.IsConfined(string(n.Peer))
	}
	slices.SortFunc(out.Nodes, func(a, b NodeView) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Peer, b.Peer)) })
	return out
}

// registeredAgents returns the agents in this node's copy of the replicated state, keyed by peer ID.
func (p *Peers) registeredAgents() map[string]*registry.Agent {
	out := map[string]*registry.Agent{}
	p.quorum.Read(func(s *registry.State) {
		for _, a := range s.Agents() {
			if a.GetStatus() != registry.Agent_GONE && out[a.GetPeerId()].GetStatus() != registry.Agent_ADMITTED {
				out[a.GetPeerId()] = a
			}
		}
	})
	return out
}

// Leadership returns the leader and the voters, as far as this node knows. The leader is reported as empty if this node
// cannot reach the leader or a majority of the voters. This check is needed because nobody announces that a leader has
// failed.
func (p *Peers) Leadership() directory.Leadership {
	l, _ := p.mesh.Directory().Leadership()
	answering := 0
	for _, v := range l.Voters {
		if !p.Unresponsive(v) {
			answering++
		}
	}
	if p.Unresponsive(l.Leader) || answering <= len(l.Voters)/2 {
		l.Leader = ""
	}
	return l
}

// Unresponsive reports whether a node is in the directory but unresponsive.
func (p *Peers) Unresponsive(id identity.PeerID) bool {
	return p.mesh.Directory().IsDown(id)
}

// nonQuorumRole returns the role to display for a node that is not in the quorum.
func nonQuorumRole(labels map[string]string) string {
	switch {
	case labels[LeavingLabel] != "":
		return "leaving"
	case labels[RoleLabel] == registry.RoleWorker, labels[RoleLabel] == registry.RoleGateway:
		return labels[RoleLabel]
	}
	return "member"
}
