package peers

import (
	"time"

	"muster/consensus"
	"muster/offers/registry"
	"muster/p2p/identity"
)

// QuorumStatus returns the quorum as this node sees it.
func (p *Peers) QuorumStatus() QuorumView {
	s := p.quorum.Status()
	out := QuorumView{
		Node: s.Node, Role: s.Role, Term: s.Term, Leader: s.Leader, LastIndex: s.LastIndex, Committed: s.Committed,
		Applied: s.Applied, LastContact: s.LastContact, Voters: p.members(s.Voters), Standbys: p.members(s.Standbys),
		Epoch: p.mesh.Directory().Epoch(), Lost: s.LogLost, Events: []QuorumEvent{}, Time: time.Now(),
		Secured: p.callers.Secured(),
	}
	if s.Fault != nil {
		out.Fault = s.Fault.Error()
	}
	for _, d := range p.mesh.Directory().SharedNodesWithRole(registry.MayVote) {
		if registry.MayVote(d.Labels[RoleLabel]) && p.quorum.IsOutdated(string(d.Peer)) {
			out.Outdated = append(out.Outdated, d.Name)
		}
	}
	// A node outside the quorum learns the voters from the leader's announcement.
	if leadership := p.Leadership(); len(out.Voters) == 0 {
		out.Term, out.Leader = leadership.Term, string(leadership.Leader)
		for _, v := range leadership.Voters {
			out.Voters = append(out.Voters, p.members([]consensus.Member{{ID: string(v)}})...)
		}
	}
	why := map[string]string{}
	for _, e := range s.Events {
		if e.Err == "" {
			why[e.Node] = e.Reason
		}
		out.Events = append(out.Events, QuorumEvent{Time: e.Time, Term: e.Term, What: e.What, Node: e.Node, Reason: e.Reason, Error: e.Err})
	}
	for _, list := range [][]MemberView{out.Voters, out.Standbys} {
		for i := range list {
			list[i].Why = why[list[i].Peer]
		}
	}
	return out
}

func (p *Peers) members(list []consensus.Member) []MemberView {
	out := []MemberView{}
	for _, m := range list {
		v := MemberView{Peer: m.ID, LastContact: m.LastContact, Lag: m.Lag}
		if d, ok := p.mesh.Directory().Node(identity.PeerID(m.ID)); ok {
			v.Name, v.Alive, v.Zone, v.Started = d.Name, d.Alive, d.Labels[ZoneLabel], d.Started
		}
		out = append(out, v)
	}
	return out
}

// QuorumRole returns this node's role in the quorum.
func (p *Peers) QuorumRole() consensus.Role { return p.quorum.Status().Role }

// InQuorum reports whether this node is a voter or a standby. The channel is closed when that may have changed.
func (p *Peers) InQuorum() (bool, <-chan struct{}) {
	changed := p.quorum.Changed()
	return p.quorum.Status().Role != consensus.NonMember, changed
}

// IsVoter reports whether this node is a voter, according to its own Raft state.
func (p *Peers) IsVoter() bool {
	role := p.quorum.Status().Role
	return role == consensus.Leader || role == consensus.Voter || role == consensus.Candidate
}
