package peers

import (
	"cmp"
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
	Hostname  string          `json:"hostname,omitempty"` // as offers tell it
	AgentID   string          `json:"agent_id,omitempty"` // what its agent was registered as last
	Role      string          `json:"role"`               // leader, voter, standby; or worker, gateway, leaving, member
	NoTasks   bool            `json:"no_tasks,omitempty"` // it has no agent, being a gateway or for votes alone
	Alive     bool            `json:"alive"`
	Self      bool            `json:"self,omitempty"` // the node that answers
	API       string          `json:"api"`
	AgentAPI  string          `json:"agent_api"`
	Version   string          `json:"version"`
	Zone      string          `json:"zone,omitempty"`
	Fault     string          `json:"fault,omitempty"` // why it takes no part in the quorum, though it runs
	Started   time.Time       `json:"started"`
	LastSeen  time.Time       `json:"last_seen"`         // zero where this node has not seen it
	Address   string          `json:"address,omitempty"` // IP address of its machine, as DNS gives it
	Addresses []string        `json:"addresses"`
	Via       string          `json:"via,omitempty"`     // how the node that answers is connected with it: direct or relay
	Refuses   string          `json:"refuses,omitempty"` // why it turns the node that answers away
}

// NodesView is /muster/v1/nodes: the members that the answering node knows of.
type NodesView struct {
	ClusterID string          `json:"cluster_id"`
	Cluster   string          `json:"cluster"`
	Leader    identity.PeerID `json:"leader,omitempty"`
	Term      uint64          `json:"term,omitempty"`
	Nodes     []NodeView      `json:"nodes"`
}

// TurnedAway says whether others refuse the node that answers.
func (v NodesView) TurnedAway() bool {
	return slices.ContainsFunc(v.Nodes, func(n NodeView) bool { return n.Refuses != "" })
}

// Nodes are the members that this node knows of.
func (p *Peers) Nodes() NodesView {
	leadership, quorum := p.Leadership(), p.quorum.Status()
	out := NodesView{ClusterID: p.mesh.ClusterID(), Cluster: p.mesh.ClusterName(), Leader: leadership.Leader, Term: leadership.Term, Nodes: []NodeView{}}
	role := map[identity.PeerID]string{}
	for _, v := range leadership.Voters {
		role[v] = "voter"
	}
	if len(role) == 0 { // no leader was heard of yet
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
		if called.Hostname == "" { // its version does not tell
			info := agents()[string(d.Peer)].GetInfo()
			called.Hostname, called.Agent = info.GetHostname(), info.GetId().GetValue()
		}
		out.Nodes = append(out.Nodes, NodeView{
			Peer: d.Peer, Name: d.Name, Hostname: called.Hostname, AgentID: called.Agent, Role: cmp.Or(role[d.Peer], purpose(d.Labels)), Alive: d.Alive, Self: d.Peer == p.mesh.ID(),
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

// LeaderAPI is where the leader's API is; "" while none is known.
func (p *Peers) LeaderAPI() string {
	d, _ := p.mesh.Directory().Node(p.Leadership().Leader)
	return d.API
}

// Called is what the node is known by.
func (v NodeView) Called() Called {
	// Daemons of earlier releases do not report Address.
	address := cmp.Or(v.Address, machineAddress(directory.Node{Addresses: v.Addresses}))
	return Called{Peer: v.Peer, Name: v.Name, Hostname: v.Hostname, Agent: v.AgentID, Address: address}
}

// registeredAgents are the agents in the registry by their nodes, as far as this node has it.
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

// Leadership is who leads and who votes, as this node knows it. Nobody announces that there
// is no leader: there is none where he, or a majority of the voters, does not answer.
func (p *Peers) Leadership() directory.Leadership {
	l, _ := p.mesh.Directory().Leadership()
	answering := 0
	for _, v := range l.Voters {
		if !p.Silent(v) {
			answering++
		}
	}
	if p.Silent(l.Leader) || answering <= len(l.Voters)/2 {
		l.Leader = ""
	}
	return l
}

// Silent: it is known, and does not answer.
func (p *Peers) Silent(id identity.PeerID) bool {
	node, known := p.mesh.Directory().Node(id)
	return known && !node.Alive
}

// purpose is what a node is that is not in the quorum.
func purpose(labels map[string]string) string {
	switch {
	case labels[LeavingLabel] != "":
		return "leaving"
	case labels[RoleLabel] == registry.RoleWorker, labels[RoleLabel] == registry.RoleGateway:
		return labels[RoleLabel]
	}
	return "member"
}
