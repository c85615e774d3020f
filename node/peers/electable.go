package peers

import (
	"strconv"

	"muster/consensus/elect"
	"muster/node/config"
	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// Labels of a node's record.
const (
	ZoneLabel = "zone" // its failure domain
	RoleLabel = "role" // what it may do, by its membership and its own settings
	// LeavingLabel says that it is about to leave: it is not elected, and gives up what it is in the quorum.
	LeavingLabel = "leaving"
	// FaultLabel says why it can take no part in the quorum though it runs: its disk.
	FaultLabel = "fault"
	// LostLabel says that it lost the quorum's log, and what it had voted for.
	LostLabel = "lost"
	// ReachesLabel says of a voter or standby, which may be the next to lead, how many members
	// answer it, rounded down to a power of two, so that it seldom changes.
	ReachesLabel = "reaches"
	// VotersLabel says how many voters its settings want, KindsLabel which operations of the
	// registry its version knows: those up to this number.
	VotersLabel = "voters"
	KindsLabel  = "operations"
	// HostLabel is the host's name as offers tell it, AgentLabel the ID of the node's agent.
	HostLabel  = "host"
	AgentLabel = "agent"

	LongestLabel = 256 // that a record may have, in bytes
)

// Knows is the newest kind of operation that a node's version knows.
func (p *Peers) Knows(peer string) int {
	d, met := p.mesh.Directory().Node(identity.PeerID(peer))
	if !met {
		return 0
	}
	if kind, err := strconv.Atoi(d.Labels[KindsLabel]); err == nil {
		return kind
	}
	return registry.CommonKind
}

// wantedVoters is what a node says it is set to, 0 where that is nothing to go by.
func wantedVoters(d directory.Node) int {
	if count, err := strconv.Atoi(d.Labels[VotersLabel]); err == nil && count > 0 && count <= config.MaxVoters && count%2 == 1 {
		return count
	}
	return 0
}

// Electable are the nodes that may vote.
func (p *Peers) Electable() []elect.Node {
	var nodes []elect.Node
	all := p.mesh.Directory().Nodes()
	for _, d := range all {
		reaches, _ := strconv.Atoi(d.Labels[ReachesLabel]) // 0 for who does not tell
		if d.Peer == p.mesh.ID() {
			reaches = Answering(all)
		}
		nodes = append(nodes, elect.Node{
			ID: string(d.Peer), Alive: d.Alive && d.Labels[FaultLabel] == "", Since: d.Started, Zone: d.Labels[ZoneLabel],
			Relayed: d.Reach == directory.ReachRelayed, Lost: d.Labels[LostLabel] != "", Reaches: reaches, RoundTrip: d.RoundTrip, Voters: wantedVoters(d),
			Eligible: registry.MayVote(d.Labels[RoleLabel]) && d.Labels[LeavingLabel] == "",
		})
	}
	p.quorum.Read(func(s *registry.State) { // whatever a node says of itself, it may do no more than its membership says
		draining := s.Draining()
		for i := range nodes {
			m := s.Member(nodes[i].ID)
			nodes[i].Eligible = nodes[i].Eligible && m != nil && registry.MayVote(m.GetRole())
			nodes[i].Draining = draining[nodes[i].ID]
		}
	})
	return nodes
}

// Answering is how many of the nodes are alive for this one.
func Answering(nodes []directory.Node) (count int) {
	for _, d := range nodes {
		if d.Alive {
			count++
		}
	}
	return count
}
