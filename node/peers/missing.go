package peers

import (
	"cmp"
	"context"
	"slices"
	"time"

	"muster/offers/registry"
	"muster/p2p/directory"
	"muster/p2p/host"
	"muster/p2p/identity"
)

// everyMember returns all members, sorted by name. It includes members that have been down for so long that the mesh's
// directory no longer lists them.
func (p *Peers) everyMember(ctx context.Context) []directory.Node {
	p.mesh.AwaitDirectory(ctx)
	all := p.mesh.Directory().Nodes()
	for _, m := range p.missing(all) {
		labels := map[string]string{HostLabel: m.Hostname, AgentLabel: m.AgentID}
		all = append(all, directory.Node{Peer: m.Peer, Name: cmp.Or(m.Name, string(m.Peer)), Labels: labels, LastSeen: m.LastSeen})
	}
	slices.SortFunc(all, func(a, b directory.Node) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Peer, b.Peer)) })
	return all
}

// missing returns the members that are in the replicated state but not in the mesh's directory. Such members have been
// down for an hour, or ever since this node started. The quorum's members come from the Raft configuration, so they are
// listed even before a leader is known.
func (p *Peers) missing(known []directory.Node) (out []NodeView) {
	quorum := p.quorum.Status()
	members := map[identity.PeerID]*registry.AdmitMember{}
	for _, m := range slices.Concat(quorum.Voters, quorum.Standbys) {
		members[identity.PeerID(m.ID)] = nil
	}
	// A node outside the quorum has only a stale copy of the replicated state.
	if _, takesPart := members[p.mesh.ID()]; !takesPart {
		return p.rejectingVoters(known)
	}
	p.quorum.Read(func(s *registry.State) {
		for _, m := range s.Members() {
			members[identity.PeerID(m.GetPeerId())] = m
		}
	})
	for _, d := range known {
		delete(members, d.Peer)
	}
	if len(members) == 0 {
		return nil
	}
	agents := p.registeredAgents()
	for peer, m := range members {
		a := agents[string(peer)]
		v := NodeView{
			Peer: peer, Name: m.GetName(), Hostname: a.GetInfo().GetHostname(), AgentID: a.GetInfo().GetId().GetValue(),
			Role: nonQuorumRole(map[string]string{RoleLabel: m.GetRole()}), NoTasks: !registry.RunsTasks(m.GetRole()), Refuses: p.refusedBy(peer),
		}
		if a.GetStatus() == registry.Agent_UNREACHABLE {
			v.LastSeen = time.Unix(0, a.GetSince())
		}
		out = append(out, v)
	}
	return out
}

// rejectingVoters returns the last known voters that reject this node, and so have not sent their records.
func (p *Peers) rejectingVoters(known []directory.Node) (out []NodeView) {
	for _, voter := range p.mesh.Directory().LastVoters() {
		isVoter := func(d directory.Node) bool { return d.Peer == voter }
		if reason := p.refusedBy(voter); reason != "" && !slices.ContainsFunc(known, isVoter) {
			out = append(out, NodeView{Peer: voter, Role: "voter", Refuses: reason})
		}
	}
	return out
}

// markOldReleases marks the members that this node rejects because of their release, and adds those that are not listed
// yet. A member that the leader reports as alive has been upgraded since.
func markOldReleases(
	nodes []NodeView, old map[identity.PeerID]host.OldReleaseError, roles map[identity.PeerID]string,
) []NodeView {
	for peer, reason := range old {
		i := slices.IndexFunc(nodes, func(n NodeView) bool { return n.Peer == peer })
		if i < 0 {
			i = len(nodes)
			nodes = append(nodes, NodeView{Peer: peer, Role: cmp.Or(roles[peer], "member")})
		}
		if n := &nodes[i]; !n.Alive {
			n.TooOld = true
			n.Name = cmp.Or(n.Name, reason.Node)
			n.Version = reason.Release
		}
	}
	return nodes
}

// refusedBy returns the reason why a member rejects this node's connections, or "" if it accepts them.
func (p *Peers) refusedBy(peer identity.PeerID) string {
	if err := p.mesh.RejectionBy(peer); err != nil {
		return err.Error()
	}
	return ""
}
