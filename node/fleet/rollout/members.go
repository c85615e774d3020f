package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"muster/consensus"
	"muster/node/feature"
	"muster/node/fleet/selector"
	"muster/node/fleet/waves"
	"muster/node/peers"
	"muster/node/replacement"
	"muster/offers/registry"
	"muster/offers/registry/gate"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// Keys of a node's directory record. Both have the value OnTrial while its daemon tries out a change.
const (
	ConsentLabel  = "upgrades"
	RevisionLabel = "settings"
	OnTrial       = "trial"
)

// PreviousKindsLabel is like peers.KindsLabel, for the binary to which a rollback would return the node.
const PreviousKindsLabel = "previous_operations"

// OptedOut is the Consent of a node with the setting no_upgrades.
const OptedOut = "no"

// A voter within these limits has caught up with the log.
const (
	maxContactAge = 5 * time.Second
	maxLag        = 64 // entries
)

// Member is a node as the leader sees it.
type Member struct {
	selector.Node
	Role    waves.Role
	Alive   bool
	InSync  bool // see waves.Node
	OnTrial bool

	// The node's own claims. They are empty if the leader has not received its record.
	Version, Architecture string
	Consent, Revision     string
	Outdated              bool // see LacksCurrentRelease
	PreviousOperations    int  // see PreviousKindsLabel; 0 if unknown
}

// Facts is the state of the cluster on which rollouts depend.
type Facts struct {
	Members    []Member // sorted by name
	Operations int      // the newest kind of operation in the replicated state
	Epoch      uint64   // of recoveries
}

// UpgradeFinished is registry.State.UpgradeFinished.
func (f Facts) UpgradeFinished() bool { return registry.FormatOfKind(f.Operations) == gate.Current }

// Select returns the members that s matches. An unknown name or an empty result is an error.
func (f Facts) Select(s selector.Selector) (selected []Member, err error) {
	if err := s.Validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", feature.ErrRefused, err)
	}
	for _, name := range s.Nodes {
		one := selector.Selector{Nodes: []string{name}}
		if !slices.ContainsFunc(f.Members, func(m Member) bool { return one.Matches(m.Node) }) {
			return nil, fmt.Errorf("%w: no node is named %.100q: see `muster node list`", feature.ErrRefused, name)
		}
	}
	for _, m := range f.Members {
		if s.Matches(m.Node) {
			selected = append(selected, m)
		}
	}
	if selected == nil {
		return nil, fmt.Errorf("%w: no node matches %s", feature.ErrRefused, s)
	}
	return selected, nil
}

// WithNames returns s for display, with names instead of peer IDs.
func (f Facts) WithNames(s selector.Selector) selector.Selector {
	for _, m := range f.Members {
		s = s.WithName(m.Peer, m.Name)
	}
	return s
}

// Cluster is the leader's view of the members.
type Cluster interface {
	Facts() Facts
	// Changed returns a channel that is closed when a member's record or liveness changes.
	Changed() <-chan struct{}
}

// Mesh is the Cluster of a daemon.
type Mesh struct {
	*directory.Directory
	Terms  *feature.Terms
	Quorum func() consensus.Status
}

// ListMembers returns the members of the replicated state, sorted by name.
func ListMembers(terms *feature.Terms) (list []selector.Node) {
	terms.Read(func(s *registry.State) {
		replaced := replacement.Predecessors(s)
		for _, m := range s.Members() {
			peer, a := m.GetPeerId(), m.GetAssignment()
			list = append(list, selector.Node{
				Peer: peer, Name: s.MemberName(peer), Pool: a.GetPool(), Labels: a.GetLabels(), Predecessors: replaced[peer],
			})
		}
	})
	slices.SortStableFunc(list, func(a, b selector.Node) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// Facts implements Cluster.
func (c Mesh) Facts() (f Facts) {
	c.Terms.Read(func(s *registry.State) { f.Operations, f.Epoch = s.NewestAppliedKind(), s.Recovery().GetEpoch() })
	list := ListMembers(c.Terms)
	quorum, now := c.Quorum(), time.Now()
	for _, n := range list {
		d, _ := c.SharedNode(identity.PeerID(n.Peer))
		f.Members = append(f.Members, describeMember(n, d, quorum, now))
	}
	return f
}

func describeMember(n selector.Node, d directory.Node, quorum consensus.Status, now time.Time) Member {
	m := Member{
		Node: n, Alive: d.Alive, InSync: d.Labels[peers.FaultLabel] == "", Version: d.Version,
		Architecture: d.Labels[peers.ArchitectureLabel], Consent: d.Labels[ConsentLabel], Revision: d.Labels[RevisionLabel],
	}
	m.OnTrial = m.Consent == OnTrial || m.Revision == OnTrial
	m.Outdated = LacksCurrentRelease(d)
	m.PreviousOperations, _ = strconv.Atoi(d.Labels[PreviousKindsLabel]) // 0 if the label is missing
	isNode := func(other consensus.Member) bool { return other.ID == n.Peer }
	switch i := slices.IndexFunc(quorum.Voters, isNode); {
	case n.Peer == quorum.Node:
		m.Role = waves.Leader
	case i >= 0:
		v := quorum.Voters[i]
		m.Role, m.InSync = waves.Voter, m.InSync && now.Sub(v.LastContact) < maxContactAge && v.Lag <= maxLag
	case slices.ContainsFunc(quorum.Standbys, isNode):
		m.Role = waves.Standby
	}
	return m
}

// LacksCurrentRelease reports whether a node is known to run the previous release. A daemon on trial does not count,
// although it announces the format of the binary that it replaces: it must register to pass its trial.
func LacksCurrentRelease(d directory.Node) bool {
	kind, err := strconv.Atoi(d.Labels[peers.KindsLabel])
	return err == nil && kind <= registry.PreviousKind() && d.Labels[ConsentLabel] != OnTrial
}

// Members returns the members as selectors see them.
func (c *Coordinator) Members() []selector.Node { return ListMembers(c.cfg.Terms) }

// Facts returns the current state of the members.
func (c *Coordinator) Facts() Facts { return c.cfg.Cluster.Facts() }
