package peers

import (
	"time"

	"muster/consensus"
	"muster/p2p/identity"
)

// QuorumView is /muster/v1/quorum: what this node knows of the quorum. Lag and
// last contact of the members are known to the leader alone.
type QuorumView struct {
	Node        string         `json:"node"`
	Role        consensus.Role `json:"role"`
	Term        uint64         `json:"term"`
	Epoch       uint64         `json:"epoch,omitempty"` // of the last recovery that this node has heard of
	Leader      string         `json:"leader,omitempty"`
	Voters      []MemberView   `json:"voters"`
	Standbys    []MemberView   `json:"standbys"`
	LastIndex   uint64         `json:"last_index"`
	Committed   uint64         `json:"committed"`
	Applied     uint64         `json:"applied"`
	LastContact time.Time      `json:"last_contact,omitzero"`
	Fault       string         `json:"fault,omitempty"` // why this node takes no part, though it runs
	Lost        bool           `json:"lost,omitempty"`  // its log was damaged, and it does not vote before it holds it again
	Events      []QuorumEvent  `json:"events"`
	Time        time.Time      `json:"time,omitzero"` // of the answer, by the clock that all others are of, too
}

// Since tells how long ago something was by the clock of the node that has answered.
func (v QuorumView) Since(t time.Time) time.Duration {
	if v.Time.IsZero() { // its version does not tell
		return time.Since(t)
	}
	return v.Time.Sub(t)
}

// MemberView is a voter or standby.
type MemberView struct {
	Peer        string    `json:"peer"`
	Name        string    `json:"name,omitempty"`
	LastContact time.Time `json:"last_contact,omitzero"`
	Lag         uint64    `json:"lag"`
	Alive       bool      `json:"alive"` // in the directory of the answering node
	Zone        string    `json:"zone,omitempty"`
	Started     time.Time `json:"started,omitzero"`
	Why         string    `json:"why,omitempty"` // it is what it is, if the answering node remembers
}

// QuorumEvent is a change that the answering node made while it led, or something that befell it.
type QuorumEvent struct {
	Time   time.Time `json:"time"`
	Term   uint64    `json:"term"`
	What   string    `json:"what"`
	Node   string    `json:"node,omitempty"`
	Reason string    `json:"reason,omitempty"`
	Error  string    `json:"error,omitempty"`
}

// QuorumStatus is the quorum as this node sees it.
func (p *Peers) QuorumStatus() QuorumView {
	s := p.quorum.Status()
	out := QuorumView{
		Node: s.Node, Role: s.Role, Term: s.Term, Leader: s.Leader, LastIndex: s.LastIndex, Committed: s.Committed,
		Applied: s.Applied, LastContact: s.LastContact, Voters: p.members(s.Voters), Standbys: p.members(s.Standbys),
		Epoch: p.mesh.Directory().Epoch(), Lost: s.Lost, Events: []QuorumEvent{}, Time: time.Now(),
	}
	if s.Fault != nil {
		out.Fault = s.Fault.Error()
	}
	// A node that is no member learns of the quorum from the leader's announcement.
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
