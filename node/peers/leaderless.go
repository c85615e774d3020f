package peers

import (
	"context"
	"time"

	"muster/consensus"
	"muster/offers/registry"
	"muster/p2p/identity"
)

// leaderlessAfter is how long a voter may be without a leader before it logs a warning. Elections between distant sites
// take a few seconds.
const leaderlessAfter = 10 * time.Second

// WatchLeader logs a warning when this voter has been without a leader for leaderlessAfter. It logs again when a leader
// has been elected.
func (p *Peers) WatchLeader(ctx context.Context) error {
	reported := false
	for {
		changed := p.quorum.Changed()
		since := p.updateLeaderless(time.Now())
		switch missed := time.Since(since); {
		case since.IsZero() && reported:
			reported = false
			p.log.Info("this voter sees a leader again", "name", p.name)
		case !since.IsZero() && !reported && missed >= leaderlessAfter:
			reported = true
			p.log.Warn("this voter sees no leader", "name", p.name, "for", missed.Round(time.Second), "silent", p.UnresponsiveVoters())
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-time.After(leaderlessAfter):
			// Poll too, because there is no change event if there has never been a leader.
		}
	}
}

// updateLeaderless records and returns the time since which this voter has had no leader. It returns the zero time if
// there is a leader or this node is not a voter.
func (p *Peers) updateLeaderless(now time.Time) time.Time {
	s := p.quorum.Status()
	if s.Leader != "" || s.Role != consensus.Voter && s.Role != consensus.Candidate {
		p.leaderless.Store(nil)
		return time.Time{}
	}
	p.leaderless.CompareAndSwap(nil, &now)
	return *p.leaderless.Load()
}

// LeaderlessFor returns how long this voter has been without a leader. It returns 0 if there is a leader or this node
// is not a voter.
func (p *Peers) LeaderlessFor() time.Duration {
	if since := p.leaderless.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// LostLeader reports whether this node is a voter or standby without a Raft leader. The channel is closed when that may
// have changed.
func (p *Peers) LostLeader() (bool, <-chan struct{}) {
	changed := p.quorum.Changed()
	s := p.quorum.Status()
	return s.Role != consensus.NonMember && s.Leader == "", changed
}

// UnresponsiveVoters returns the names of the voters that this node cannot reach.
func (p *Peers) UnresponsiveVoters() (names []string) {
	voters, _ := p.mesh.Directory().Leadership()
	all := voters.Voters
	if s := p.quorum.Status(); len(s.Voters) > 0 {
		all = nil
		for _, v := range s.Voters {
			all = append(all, identity.PeerID(v.ID))
		}
	}
	for _, id := range all {
		if d, _ := p.mesh.Directory().Node(id); id != p.mesh.ID() && !d.Alive {
			names = append(names, p.NameOf(id))
		}
	}
	return names
}

// NameOf returns a member's name, as far as this node knows it.
func (p *Peers) NameOf(id identity.PeerID) (name string) {
	if d, known := p.mesh.Directory().Node(id); known {
		return d.Name
	}
	p.quorum.Read(func(s *registry.State) { name = s.MemberName(string(id)) })
	return name
}
