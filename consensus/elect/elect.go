package elect

import (
	"cmp"
	"slices"
	"time"
)

// Node describes a cluster node as reported by the peer directory.
type Node struct {
	ID       string
	Alive    bool
	Eligible bool      // whether the node may be a Raft member (not removed, leaving or excluded by policy)
	Draining bool      // the node is about to go out of service, and votes only if no other node can
	Since    time.Time // start of the node's current uninterrupted uptime
	Zone     string    // failure domain; all nodes without a zone count as one domain
	Relayed  bool      // some peers can reach this node only through a relay
	Lost     bool      // the node has lost its log and votes, and must be demoted before it votes again
	Reaches  int       // lower bound on the number of members that the node can reach; 0 if not reported
	Voters   int       // number of voters in the node's settings (odd); 0 if not reported

	RoundTrip time.Duration // round-trip time from the leader; 0 if not measured
}

// Member describes a voter or standby from the leader's point of view.
type Member struct {
	ID       string
	Voter    bool
	Alive    bool // whether the member responds to the leader
	CaughtUp bool // whether the member has replicated all or nearly all of the leader's log
}

// View is the input to NextChange.
type View struct {
	Self     string // ID of the calling node, which is the leader
	Members  []Member
	Nodes    []Node
	Voters   int  // target number of voters (odd), used if no node reports one
	Standbys int  // target number of standbys
	Stable   bool // membership has been stable for a while, so optional improvements are allowed
}

// Action is the kind of a membership change.
type Action string

const (
	None       Action = ""
	AddStandby Action = "add standby"
	Promote    Action = "promote" // make a standby a voter
	Demote     Action = "demote"  // make a voter a standby
	Remove     Action = "remove"
	Transfer   Action = "transfer" // transfer leadership to a voter
)

// Change is a single membership change or leadership transfer. The zero value means that nothing needs to change.
type Change struct {
	Action Action
	Node   string
	Reason string
}

// NextChange returns the next membership change to make, or the zero Change if none is needed. NextChange never returns
// a change that would leave the quorum without a majority of live voters.
func NextChange(v View) Change {
	t := newPlanner(v)

	// Only a leader with a majority of live voters can commit a change.
	self, ok := t.member(v.Self)
	if !ok || !self.Voter || t.live < quorum(t.voters) {
		return Change{}
	}

	// The first rule that applies wins.
	rules := []func() Change{
		// A leader never removes or demotes itself, so one that should not lead hands over first.
		t.transferLeadership,

		// Members leave before others are promoted. A dead voter raises the size of the majority without adding to it.
		t.removeDeadVoter,
		t.demoteUnfitVoter,
		t.shrink,
		t.dropStandby,

		// Reach the target number of voters, and only then replace voters with better ones.
		t.promote,
		t.improve,

		// The number of standbys depends on how many voters are still missing.
		t.trimStandbys,
		t.addStandby,
	}
	for _, rule := range rules {
		if c := rule(); c.Action != None {
			return c
		}
	}
	return Change{}
}

// TargetVoters returns the desired number of voters, given n usable nodes and the configured maximum. The result is
// odd, because an even number of voters tolerates no more failures than the odd number below it.
func TargetVoters(n, voters int) int {
	n = max(1, min(n, voters))
	return n - (n+1)%2
}

// CanRemove reports whether the node can be removed safely, that is, whether the remaining live voters would be a
// majority of the remaining voters.
func CanRemove(members []Member, id string) bool {
	t := newPlanner(View{Members: members})
	m, ok := t.member(id)
	return !ok || !m.Voter || t.safeWithout(m)
}

func quorum(voters int) int { return voters/2 + 1 }

// planner extends a View with the counts that the rules need.
type planner struct {
	View
	nodes  map[string]Node
	voters int // number of voters, including dead ones
	live   int // number of live voters
	target int

	spreadable bool // whether there are enough zones that none needs to hold a majority of the voters
}

func newPlanner(v View) *planner {
	t := &planner{View: v, nodes: make(map[string]Node, len(v.Nodes))}
	// Sort a copy, so that the result does not depend on the order of the caller's slices.
	t.Members = slices.Clone(v.Members)
	slices.SortFunc(t.Members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	for _, n := range v.Nodes {
		t.nodes[n.ID] = n
	}
	// Count dead voters as usable nodes, so that a three-node cluster with one dead node does not shrink to one voter.
	// If the dead node comes back, it is more useful as a voter.
	usable := map[string]bool{}
	for _, m := range t.Members {
		if m.Voter {
			t.voters++
			if m.Alive {
				t.live++
			}
		}
		if t.eligible(m.ID) && (m.Voter || m.Alive) {
			usable[m.ID] = true
		}
	}
	for _, n := range t.candidates() {
		usable[n.ID] = true
	}
	t.target = TargetVoters(len(usable), t.configuredVoters())
	t.spreadable = t.canSpread()
	return t
}

// configuredVoters returns the target number of voters, which is the median of the values configured on the eligible
// nodes. If the leader used its own setting, every change of leader could resize the quorum.
func (t *planner) configuredVoters() int {
	var counts []int
	for _, n := range t.Nodes {
		if n.Eligible && n.Voters > 0 {
			counts = append(counts, n.Voters)
		}
	}
	if len(counts) == 0 {
		return t.Voters
	}
	slices.Sort(counts)
	return counts[(len(counts)-1)/2]
}

func (t *planner) member(id string) (Member, bool) {
	i := slices.IndexFunc(t.Members, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return Member{}, false
	}
	return t.Members[i], true
}

// eligible reports whether a node may be a Raft member. A member that is not in the directory yet is eligible; only a
// directory record can exclude a node.
func (t *planner) eligible(id string) bool {
	n, ok := t.nodes[id]
	return !ok || n.Eligible
}

// candidates returns the nodes that could be added as standbys.
func (t *planner) candidates() []Node {
	var out []Node
	for _, n := range t.nodes {
		if _, member := t.member(n.ID); !member && n.Alive && n.Eligible {
			out = append(out, n)
		}
	}
	return out
}

// promotable returns the standbys that are ready to become voters.
func (t *planner) promotable() []Node {
	return t.pick(func(m Member) bool {
		return !m.Voter && m.Alive && m.CaughtUp && t.eligible(m.ID) && !t.nodes[m.ID].Lost
	})
}

func (t *planner) pick(ok func(Member) bool) []Node {
	var out []Node
	for _, m := range t.Members {
		if ok(m) {
			out = append(out, t.node(m.ID))
		}
	}
	return out
}

func (t *planner) node(id string) Node {
	n, ok := t.nodes[id]
	if !ok {
		n = Node{ID: id}
	}
	return n
}

// safeWithout reports whether the live voters would still be a majority if voter m were removed.
func (t *planner) safeWithout(m Member) bool {
	live := t.live
	if m.Alive {
		live--
	}
	return t.voters > 1 && live >= quorum(t.voters-1)
}
