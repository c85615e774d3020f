package peers

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// NodeView is one member in /muster/v1/nodes.
type NodeView struct {
	Peer      identity.PeerID `json:"peer"`
	Name      string          `json:"name"`
	Hostname  string          `json:"hostname,omitempty"` // the hostname in offers
	AgentID   string          `json:"agent_id,omitempty"` // the ID that the agent last registered with
	Role      string          `json:"role"`               // leader, voter, standby; or worker, gateway, leaving, member
	NoTasks   bool            `json:"no_tasks,omitempty"` // the node has no agent, because its role is gateway or voter
	Alive     bool            `json:"alive"`
	Self      bool            `json:"self,omitempty"` // this is the responding node
	API       string          `json:"api"`
	AgentAPI  string          `json:"agent_api"`
	Version   string          `json:"version"`
	Zone      string          `json:"zone,omitempty"`
	Fault     string          `json:"fault,omitempty"` // why the running node does not participate in the quorum
	Started   time.Time       `json:"started"`
	LastSeen  time.Time       `json:"last_seen"`         // zero if the responding node has never seen this member
	Address   string          `json:"address,omitempty"` // IP address of the member's machine, as served by DNS
	Addresses []string        `json:"addresses"`
	Via       string          `json:"via,omitempty"`     // how the responding node reaches this member: direct or relay
	Refuses   string          `json:"refuses,omitempty"` // why this member rejects the responding node's connections
}

// NodesView is the response of GET /muster/v1/nodes: the members that the responding node knows.
type NodesView struct {
	ClusterID string          `json:"cluster_id"`
	Cluster   string          `json:"cluster"`
	Leader    identity.PeerID `json:"leader,omitempty"`
	Term      uint64          `json:"term,omitempty"`
	Nodes     []NodeView      `json:"nodes"`
}

// Rejected reports whether any member rejects the responding node.
func (v NodesView) Rejected() bool {
	return slices.ContainsFunc(v.Nodes, func(n NodeView) bool { return n.Refuses != "" })
}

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
	known := p.mesh.Directory().Nodes()
	for _, d := range known {
		called := CalledAs(d)
		// Older versions do not publish the hostname, so read it from the replicated state.
		if called.Hostname == "" {
			info := agents()[string(d.Peer)].GetInfo()
			called.Hostname, called.Agent = info.GetHostname(), info.GetId().GetValue()
		}
		out.Nodes = append(out.Nodes, NodeView{
			Peer: d.Peer, Name: d.Name, Hostname: called.Hostname, AgentID: called.Agent, Role: cmp.Or(role[d.Peer], nonQuorumRole(d.Labels)), Alive: d.Alive, Self: d.Peer == p.mesh.ID(),
			NoTasks: !registry.RunsTasks(d.Labels[RoleLabel]), API: d.API, AgentAPI: d.AgentAPI, Version: d.Version, Zone: d.Labels[ZoneLabel], Fault: d.Labels[FaultLabel],
			Started: d.Started, LastSeen: d.LastSeen, Address: called.Address,
			Addresses: d.Addresses, Via: p.mesh.Via(d.Peer), Refuses: p.refusedBy(d.Peer),
		})
	}
	for _, m := range p.missing(known) {
		m.Role = cmp.Or(role[m.Peer], m.Role)
		out.Nodes = append(out.Nodes, m)
	}
	slices.SortFunc(out.Nodes, func(a, b NodeView) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Peer, b.Peer)) })
	return out
}

// LeaderAPI returns the address of the leader's API, or "" if no leader is known.
func (p *Peers) LeaderAPI() string {
	d, _ := p.mesh.Directory().Node(p.Leadership().Leader)
	return d.API
}

// Called returns the node's names and IDs.
func (v NodeView) Called() Called {
	// Daemons of earlier releases do not report Address.
	address := cmp.Or(v.Address, machineAddress(directory.Node{Addresses: v.Addresses}))
	return Called{Peer: v.Peer, Name: v.Name, Hostname: v.Hostname, Agent: v.AgentID, Address: address}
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
	node, known := p.mesh.Directory().Node(id)
	return known && !node.Alive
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
