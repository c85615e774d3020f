package peers

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"muster/consensus/elect"
	"muster/node/config"
	"muster/offers/registry"
	"muster/offers/registry/gate"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// Labels in a node's directory record.
const (
	ZoneLabel = "zone"              // the node's failure domain
	RoleLabel = directory.RoleLabel // the effective role, limited by both membership and settings
	// LeavingLabel marks a node that is about to leave. It is not elected, and is removed from the quorum.
	LeavingLabel = "leaving"
	// ArchitectureLabel holds the node's GOARCH.
	ArchitectureLabel = "arch"
	// BootLabel holds the start of the kernel's boot ID.
	BootLabel = "boot"
	// IngressLabel marks a node that runs the ingress proxy.
	IngressLabel = "ingress"
	// FaultLabel holds the disk error that keeps a running node from participating in the quorum.
	FaultLabel = "fault"
	// SuspendedLabel holds the reason why a node cannot open its state.
	SuspendedLabel = "suspended"
	// LogLostLabel marks a node that has lost its Raft log and its record of votes.
	LogLostLabel = "lost"
	// ReachableCountLabel holds the number of members that a node can reach without a relay. Only quorum members
	// publish this label. The number is rounded down to a power of two, so that it rarely changes.
	ReachableCountLabel = "reaches"
	// VotersLabel holds the value of the node's "voters" setting. KindsLabel holds the newest type of replicated-state
	// operation that the node's release can apply.
	VotersLabel = "voters"
	KindsLabel  = "operations"
	// HostLabel holds the hostname that appears in offers. AgentLabel holds the ID of the node's agent.
	HostLabel  = directory.HostLabel
	AgentLabel = directory.AgentLabel

	MaxLabelLength = 256 // maximum length of a label value, in bytes
)

// SupportedKind returns the newest kind of replicated-state operation that a node's version supports, or 0 for an
// unknown node.
func (p *Peers) SupportedKind(peer string) int {
	d, _ := p.mesh.Directory().SharedNode(identity.PeerID(peer))
	kind, _ := strconv.Atoi(d.Labels[KindsLabel]) // 0 if the node is unknown
	return kind
}

// SupportedFormat returns the newest format that a node is known to support.
func (p *Peers) SupportedFormat(peer string) gate.Format {
	kind := p.SupportedKind(peer)
	if kind == 0 && identity.PeerID(peer) == p.mesh.ID() { // this node has not published its record yet
		return gate.Current
	}
	return registry.FormatOfKind(kind)
}

// wantedVoters returns the node's voters setting, or 0 if it is missing or invalid.
func wantedVoters(d directory.Node) int {
	if count, err := strconv.Atoi(d.Labels[VotersLabel]); err == nil && count > 0 && count <= config.MaxVoters && count%2 == 1 {
		return count
	}
	return 0
}

// followerDelay is how much later than the leader another voter may notice that a worker has stopped responding.
const followerDelay = 30 * time.Second

// RecountInterval returns how often a quorum member updates the number of members that it can reach
// (ReachableCountLabel). The interval grows with the cluster, because each update is sent to every node.
func (p *Peers) RecountInterval() time.Duration {
	return max(time.Second, time.Duration(p.mesh.Directory().Size())*30*time.Millisecond)
}

// VoterCandidates returns the nodes to consider when choosing voters, each marked as eligible or not. It omits workers
// and gateways, unless they are named in also or are still in the quorum.
func (p *Peers) VoterCandidates(also ...string) []elect.Node {
	quorum := p.quorum.Status()
	named := slices.Clone(also)
	for _, m := range slices.Concat(quorum.Voters, quorum.Standbys) {
		named = append(named, m.ID)
	}
	all := candidateRecords(p.mesh.Directory(), named)
	nodes := make([]elect.Node, 0, len(all))
	for _, d := range all {
		reaches, _ := strconv.Atoi(cmp.Or(d.Labels[ReachableCountLabel], "0"))
		if d.Peer == p.mesh.ID() {
			// Also count members that stopped responding only recently. The leader notices a failed member before the
			// other voters do, so those voters would otherwise appear better connected than the leader.
			reaches = p.mesh.Directory().CountResponding(followerDelay+p.RecountInterval(), time.Now())
		}
		nodes = append(nodes, elect.Node{
			ID: string(d.Peer), Alive: d.Alive && d.Labels[FaultLabel] == "", Since: d.Started, Zone: d.Labels[ZoneLabel],
			Relayed: d.Reach == directory.ReachRelayed && !d.ReachDisputed,
			Lost:    d.Labels[LogLostLabel] != "", Reaches: reaches, RoundTrip: d.RoundTrip, Voters: wantedVoters(d),
			Eligible: registry.MayVote(d.Labels[RoleLabel]) && d.Labels[LeavingLabel] == "",
		})
	}
	// Check the role in the replicated state too. A node publishes its own labels, so they could claim a role that it
	// was never granted.
	p.quorum.Read(func(s *registry.State) {
		draining := s.DrainingPeers()
		for i := range nodes {
			m := s.Member(nodes[i].ID)
			nodes[i].Eligible = nodes[i].Eligible && m != nil && registry.MayVote(m.GetRole())
			nodes[i].Draining = draining[nodes[i].ID]
		}
	})
	return nodes
}

// candidateRecords returns the nodes that claim a role that may vote, followed by the other named nodes.
func candidateRecords(members *directory.Directory, named []string) []directory.Node {
	all := members.SharedNodesWithRole(registry.MayVote)
	for _, peer := range named {
		d, known := members.SharedNode(identity.PeerID(peer))
		if known && !slices.ContainsFunc(all, func(listed directory.Node) bool { return listed.Peer == d.Peer }) {
			all = append(all, d)
		}
	}
	return all
}
